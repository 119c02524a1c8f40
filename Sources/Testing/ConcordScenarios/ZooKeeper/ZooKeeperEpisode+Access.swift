import ConcordSimulator
import ConcordAPI
import ConcordBytes
import ConcordGateway
import ConcordModel
import ConcordRaft

// Identities, ACLs and tokens.

extension ZooKeeperEpisode {
    /// The digests of `ann:` and so many `p`s, from Python's hashlib. The lengths lie around SHA-1's padding.
    private static let digests = [
        (6, "frX+Uu5fzU2vFmQ7Q5fWkn/MwbQ="), (51, "4VWj+Wze23lS1PpA1zx20p71a3o="), (52, "K+/bbhz0YdNU9uzhzBmzK1VoXx4="),
        (60, "4I98HmXi5AYpshCOg8R6gaGJBhk="), (1020, "axM4GNfyJp0CjGZv45DFCBGCUXw="),
    ]

    func authenticate(_ credentials: String, scheme: String = "digest", on link: Link, isValid: Bool = true) {
        send(.auth, Jute.join(Jute.int(0), Jute.text(scheme), Jute.text(credentials)), on: link)
        expect(.auth, isValid ? .ok : .authFailed, zxid: 0, on: link)
        if !isValid { audit("auth", "", "authFailed", on: link) }
        link.mustBeClosed = !isValid
    }

    func expectIdentities(_ identities: [(String, String)], on link: Link) {
        send(.whoAmI, on: link)
        let all = [("ip", link.address)] + identities
        expect(.whoAmI, .ok, Jute.list(all.map { Jute.text($0) + Jute.text($1) }), on: link)
    }

    /// Tries every operation with some of the permissions, and with none.
    func meetACL() throws {
        let (holder, stranger) = (accept(), accept())
        holder.channel.subject = Array("CN=app".utf8)
        for link in [holder, stranger] { _ = try connect(link) }
        let (length, digest) = random.draw(from: Self.digests)
        authenticate("ann:" + String(repeating: "p", count: length), on: holder)
        authenticate("ann:q", on: stranger)
        let (scheme, id) = fork(among: [
            ("digest", "ann:" + digest), ("digest", "ann:" + digest), ("x509", "CN=app"), ("ip", "10.0.0.0/16"),
        ])
        let granted = Int(random.below(32))
        let acl = [(granted, scheme, id)]
        write([Write(.create, "/n"), Write(.create, "/n/a")], on: holder)
        try check()
        addWatch("/n", on: stranger)
        stranger.unreadable = ["/n"]
        try check()
        write(Write(.setACL, "/n", acl: acl), on: holder)
        for (link, held) in [(stranger, 0), (holder, granted)] {
            try check()
            func code(_ needed: Int, _ result: ZooKeeperCode = .ok) -> ZooKeeperCode {
                held & needed == 0 ? .noAuth : result
            }
            read(.exists, "/n", on: link)
            for call in [ZooKeeperCall.getData, .getChildren, .getAllChildrenNumber] {
                read(call, "/n", on: link, code(1))
            }
            if held & 16 == 0, scheme == "digest" { nodes["/n"]?.acl = [(granted, scheme, "ann:x")] }
            read(.getACL, "/n", on: link, code(17))
            nodes["/n"]?.acl = acl
            write(Write(.check, "/n"), on: link, code(1))
            write(Write(.setData, "/n"), on: link, code(2))
            write(Write(.create, "/n/.", acl: acl), on: link, code(4, .badArguments))
            write(Write(.create, "/n/b"), on: link, code(4))
            write(Write(.delete, "/n/a"), on: link, code(8))
            write(Write(.setACL, "/n", acl: acl), on: link, code(16))
        }
        // A parent that goes with its child still hides that change, and a new one does not.
        write([Write(.create, "/p", acl: [(31, scheme, id)]), Write(.create, "/p/a")], on: holder)
        try check()
        addWatch("/p", on: stranger)
        stranger.unreadable = ["/p"]
        try check()
        write([Write(.delete, "/p/a"), Write(.delete, "/p")], on: holder)
        try check()
        stranger.unreadable = []
        write([Write(.create, "/p"), Write(.create, "/p/a")], on: holder)
    }

    func collectIdentities() throws {
        let (link, subject) = (accept(), "CN=" + String(repeating: "c", count: random.draw(from: [1, 1021, 1022])))
        link.channel.subject = Array(subject.utf8)
        _ = try connect(link)
        var identities = subject.count > 1024 ? [] : [("x509", subject)]
        var own = Write(.create, "/a", acl: [(31, "auth", "")])
        own.storedACL = [(31, "x509", subject)]
        write(own, on: link, identities.isEmpty ? .invalidACL : .ok)
        read(.getACL, "/a", on: link, identities.isEmpty ? .noNode : .ok)
        if !identities.isEmpty { authenticate("", scheme: "x509", on: link) }
        let isFull = fork(50)
        for number in 0..<(isFull ? 31 - identities.count : 2) {
            authenticate("u\(number):p", on: link)
            identities.append(("digest", "u\(number)"))
        }
        authenticate("u0:p", on: link)
        expectIdentities(identities, on: link)
        let scheme = subject.count > 1024 && chance(50) ? "x509" : "digest"
        authenticate("v:" + String(repeating: "p", count: isFull ? 1 : 1023), scheme: scheme, on: link, isValid: false)
    }

    // MARK: Tokens

    static func token(_ id: String) -> String { "concord_\(id)_" + String(repeating: "a", count: 64) }

    private func digest(ofToken id: String) -> [UInt8] { SHA256.digest(ArraySlice(Self.token(id).utf8)) }

    func enableAccess(_ start: AccessOperation.Start) throws {
        try administer(.access(.initialize(id: Array("boss".utf8), digest: digest(ofToken: "boss"), start)))
    }

    private func setRole(_ name: String, _ rights: [Right]) throws {
        try administer(.access(.setRole(AccessRole(name: Array(name.utf8), rights: rights))))
    }

    /// Creates a token with a role of the same name.
    func createToken(_ id: String, _ rights: [Right], certificate: String? = nil, rate: Int = 0) throws {
        try setRole(id, rights)
        let proof: AccessToken.Proof = certificate.map { .certificate(Array($0.utf8)) } ?? .digest(digest(ofToken: id))
        let settings = TokenSettings(roles: [Array(id.utf8)], requestsPerSecond: UInt64(rate))
        try administer(.access(.createToken(id: Array(id.utf8), proof, settings)))
    }

    private func show(_ id: String, on link: Link) throws {
        authenticate(chance(50) ? Self.token(id) : Self.token(id) + ":", on: link)
        link.tokenID = id
        try check()
    }

    func useToken() throws {
        gateway.member = MemberView(status: cluster.status, requiresTokens: true)
        let (early, denied) = (accept(), accept())
        greet(on: early)
        expectDrop(of: early, because: "the cluster has no token yet; run 'concord token init'")
        try enableAccess(.closed)
        greet(on: denied)
        audit("openSession", "", "noAuth", on: denied)
        expectDrop(of: denied, because: "a session needs the right leases:write")
        try ask("isro", expecting: "rw")
        let asking = accept()
        audit("envi", "", "noAuth", on: asking)
        try ask("envi", on: asking, expecting: "envi is not executed because it needs the right cluster:read.\n")
        let certificate = fork(among: ["port:zookeeper", "client"])
        try createToken("door", [Right(.leases, .write), Right(.cluster, .read)], certificate: certificate)
        try createToken("app", ["/a/b", "/x/y"].map { Right(.kv, .write, Key(text: $0)) })
        func enter() -> Link {
            let link = accept()
            if certificate == "client" { link.channel.certificate = Principal(certificate: Array("client".utf8)) }
            link.tokenID = "door"
            return link
        }
        try ask("wchs", on: enter(), expecting: "0 connections watching 0 paths\nTotal watches:0\n")
        let (boss, link) = (try connect(enter()), try connect(enter()))
        try show("boss", on: boss)
        write(Write(.create, "/a", acl: [(31, "digest", "u:" + Self.token("app"))]), on: boss, .invalidACL)
        write(Write(.create, "/a", acl: [(31, "digest", "app:token")]), on: boss)
        write(Write(.setData, "/a"), on: boss)
        try check()
        try show("app", on: link)
        // This member may lag, so a refusal follows a read barrier.
        refuse([Write(.setData, "/c")], on: link)
        try hold(expecting: ["read"])
        try require(link.received.isEmpty, "a write is refused before its read barrier")
        try release()
        try withoutLogging { lackRights(on: link) }
        write(Write(.create, "/a/b"), on: link)
        refuse([Write(.delete, "/c")], on: link)
        write(Write(.setData, "/a/b"), on: link)
        read(.getData, "/a/b", watches: true, on: link)
        if fork(30) {
            try setRole("app", [])
            expectDrop(of: link, because: "the client has lost the right to read what it watches")
            return write(Write(.setData, "/a/b"), on: boss)
        }
        try administer(.access(.revokeToken(Array("app".utf8))))
        link.tokenID = ""
        audit("auth", "", "authFailed", on: link)
        expectDrop(of: link, because: "the client's token is no longer valid")
        if fork(50) { send(.ping, on: link) } else { try advance(by: 100) }
        try check()
        try failToResume(link, on: enter())
        boss.tokenID = ""
        authenticate("u:" + Self.token("app"), on: boss, isValid: false)
    }

    /// The last of the writes lacks its right.
    private func refuse(_ writes: [Write], on link: Link) {
        send(writes, on: link)
        for write in writes.suffix(1) { audit("\(write.call)", write.path, "noAuth", on: link) }
        expectFailure(of: writes, .noAuth, at: writes.count - 1, on: link)
    }

    /// Of the ancestors of its paths, a client learns only whether they exist.
    private func lackRights(on link: Link) {
        let bound = link.channel.certificate == .anonymous ? [] : [("digest", "door")]
        expectIdentities(bound + [("digest", "app")], on: link)
        send(.exists, Jute.text("/a") + [0], on: link)
        expect(.exists, .ok, Jute.repeated([0], 68), on: link)
        read(.exists, "/x", on: link, .noNode)
        read(.exists, "/c", on: link, .noAuth)
        read(.exists, "/a", watches: true, on: link, .noAuth)
        send([Write(.create, "/a")], on: link)
        expect(.create, .nodeExists, on: link)
        refuse([Write(.create, "/x")], on: link)
        refuse([Write(.create, "/a/b"), Write(.check, "/a")], on: link)
        send(.addWatch, Jute.text("/a") + Jute.int(1), on: link)
        audit("addWatch", "/a", "noAuth", on: link)
        expect(.addWatch, .noAuth, on: link)
        sendWatches([.data: ["/c"]], after: 0, on: link)
        audit("setWatches", "/c", "noAuth", on: link)
        expect(.setWatches2, on: link)
    }

    /// A rate limit delays all requests but pings.
    func exceedRate() throws {
        let rate = random.draw(from: [2, 5])
        try enableAccess(.keepingAnonymous)
        try createToken("app", [Right(.kv, .write)], rate: rate)
        let link = try connect()
        try show("app", on: link)
        let writes = (0..<rate + 3).map { chance(60) ? [Write(.create, "/\($0)")] : nil }
        for write in writes { if let write { send(write, on: link) } else { send(.sync, Jute.text("/"), on: link) } }
        for (position, write) in writes.enumerated() {
            if position >= rate {
                try check()
                try advance(by: 1000 / rate - 100)
                try check()
                try advance(by: 100)
            }
            if let write { expectSuccess(of: write, on: link) } else { expect(.sync, .ok, Jute.text("/"), on: link) }
        }
        ping(on: link)
    }
}

import ConcordSimulator
import ConcordBytes
import ConcordGateway
import ConcordModel
import ConcordZooKeeper

// JAAS files, and logins with DIGEST-MD5 (RFC 2831).

extension ZooKeeperEpisode {
    static let jaasFile = """
        Client { Module required user_other="p"; }; // Server { user_old="p"; };
        Server {
            org.apache.zookeeper.server.auth.DigestLoginModule required /*/ user_old="p" */
            user_kafka="se\\"cret" user_zoë = 'pässword' user_app=\(token("app"));
        };
        """

    func readJAASFiles() throws {
        func file(_ options: String) -> String { "Server{M required \(options);};" }
        let (name, valid) = (String(repeating: "n", count: 1024), file("user_a=b"))
        var files: [(text: String, refusal: String?)] = [
            (file("user_\(name)=b"), nil), (file("user_n\(name)=b"), "too long"), (file("user_=b"), "empty"),
            (file("user_\(Self.token("a"))=b"), "a token"), (file("user_a=\"\""), "without a password"),
            (file("user_a="), "without a password"), ("Server{user_a=", "without a password"), ("{", "names no user"),
            (file("user_a=\"b"), "does not end"), (file("user_a=“b”"), "curly"), (file("/*user_a=b"), "names no user"),
            (file("/**/user_a=b"), nil), (file("user_a/**/ /**/=b"), nil), (file("//\ruser_a=b"), nil),
        ]
        if chance(15) { files.append((valid + String(repeating: " ", count: 1 << 20 - valid.count), nil)) }
        for (text, refusal) in files {
            var reason: String?
            do { _ = try SASLUsers(jaas: Array(text.utf8)) } catch { reason = error.reason }
            try require(
                refusal.map { reason?.contains($0) == true } ?? (reason == nil),
                "the JAAS file \(text.prefix(60)) \(reason ?? "is accepted")")
        }
    }

    func logIn() throws {
        try enableAccess(.keepingAnonymous)
        try createToken("app", [Right(.kv, .write)])
        guard !settings.saslUsers.passwords.isEmpty else {
            return failLogin(with: "", on: try connect(), because: "a DIGEST-MD5 login needs --zookeeper-sasl-file")
        }
        // A seed draws four flaws, and a test tries each.
        for number in 0..<(paths == nil ? 4 : 12) { try logIn(on: connect(), flaw: paths == nil ? nil : number) }
    }

    private func logIn(on link: Link, flaw: Int?) throws {
        send(.sasl, Jute.buffer(chance(50) ? nil : []), on: link)
        try cluster.settle()
        let nonce = Self.hexadecimal(surroundings.lastRandomBytes)
        let challenge = "realm=\"zk-sasl-md5\",nonce=\"\(nonce)\",qop=\"auth\",charset=utf-8,algorithm=md5-sess"
        expect(.sasl, .ok, Jute.text(challenge), zxid: 0, on: link)
        var (user, password) = random.draw(from: [
            ("kafka", "se\"cret"), ("zoë", "pässword"), ("app", Self.token("app")),
        ])
        var (authorized, fields) = (chance(30) ? user : nil, ["nonce=\"\(nonce)\"", "nc=00000001", "qop=auth"])
        let flaw = flaw ?? Int(random.below(18))
        switch flaw {
        case 0: password += "x"
        case 1: (user, password, authorized) = (chance(50) ? "other" : "old", "p", nil)
        case 2: fields[0] = "nonce=\"0\(nonce)\""
        case 3: fields[1] = "nc=00000002"
        case 4: fields[2] = "qop=auth-int"
        case 5: authorized = "root"
        case 6: fields.append("NC=00000001")
        case 9, 10: fields.removeLast()
        default: break
        }
        let login = "\(user):zk-sasl-md5:\(password)"
        let secret = Self.md5(chance(50) ? Array(login.utf8) : login.unicodeScalars.map { UInt8($0.value) })
        let key = Self.hexadecimal(Self.md5(secret + ":\(nonce):c\"=,\(authorized.map { ":" + $0 } ?? "")".utf8))
        func proof(_ method: String) -> String {
            let request = Self.hexadecimal(Self.md5(Array("\(method):zookeeper/zk".utf8)))
            return Self.hexadecimal(Self.md5(Array("\(key):\(nonce):00000001:c\"=,:auth:\(request)".utf8)))
        }
        fields += ["Username=\"\(user)\"", "realm=\"zk-sasl-md5\"", #"cnonce="c\"=,""#, "digest-uri=\"zookeeper/zk\""]
        fields += ["response=" + proof("AUTHENTICATE")] + (authorized.map { ["authzid=\"\($0)\""] } ?? [])
        var response = fields.shuffled(using: &random).joined(separator: chance(50) ? "," : ", ") + ",x=\""
        let size = flaw == 7 ? 4097 : random.draw(from: [500, 4096])
        response += String(repeating: "x", count: size - 1 - response.utf8.count) + (flaw == 8 ? "x" : "\"")
        guard flaw > 8 else {
            return failLogin(with: response, on: link, because: "a SASL login has a wrong user or password")
        }
        send(.sasl, Jute.text(response), on: link)
        expect(.sasl, .ok, Jute.text("rspauth=" + proof("")), zxid: 0, on: link)
        if user == "app" { link.tokenID = "app" }
        expectIdentities([("sasl", user)], on: link)
        for (path, owner) in [("/a\(link.address)", user), ("/b\(link.address)", "other")] {
            write(Write(.create, path, acl: [(1, "sasl", owner)]), on: link)
            read(.getData, path, on: link, owner == user ? .ok : .noAuth)
        }
        // A challenge serves only once.
        if includes(30) { failLogin(with: response, on: link, because: "a Kerberos login needs --zookeeper-keytab") }
        try check()
    }

    private func failLogin(with token: String, on link: Link, because reason: String) {
        send(.sasl, Jute.text(token), on: link)
        expect(.sasl, .authFailed, Jute.buffer(nil), zxid: 0, on: link)
        audit("sasl", "", "authFailed", on: link)
        expectDrop(of: link, because: reason)
    }

    private static func hexadecimal(_ bytes: [UInt8]) -> String {
        bytes.map { String(Int($0) + 256, radix: 16).dropFirst() }.joined()
    }

    /// MD5 (RFC 1321). A rotation by one radian yields the sines.
    private static func md5(_ bytes: [UInt8]) -> [UInt8] {
        let padding = Jute.repeated([0], (119 - bytes.count % 64) % 64)
        let message = Jute.join(bytes, [0x80], padding, Jute.long(bytes.count * 8).reversed())
        let shifts: [[UInt32]] = [[7, 12, 17, 22], [5, 9, 14, 20], [4, 11, 16, 23], [6, 10, 15, 21]]
        let (sin1, cos1) = (0.841_470_984_807_896_5, 0.540_302_305_868_139_8)
        var hash: [UInt32] = [0x6745_2301, 0xEFCD_AB89, 0x98BA_DCFE, 0x1032_5476]
        for block in stride(from: 0, to: message.count, by: 64) {
            var (a, b, c, d) = (hash[0], hash[1], hash[2], hash[3])
            var (sine, cosine) = (0.0, 1.0)
            for step in 0..<64 {
                (sine, cosine) = (sine * cos1 + cosine * sin1, cosine * cos1 - sine * sin1)
                let round = step / 16
                let mixed: UInt32 =
                    switch round {
                    case 0: d ^ (b & (c ^ d))
                    case 1: c ^ (d & (b ^ c))
                    case 2: b ^ c ^ d
                    default: c ^ (b | ~d)
                    }
                let start = block + (step * [1, 5, 3, 7][round] + [0, 1, 5, 0][round]) % 16 * 4
                let word: UInt32 = message[start..<start + 4].reduce(0) { $0 >> 8 | UInt32($1) << 24 }
                let (sum, shift) = (a &+ mixed &+ word &+ UInt32(abs(sine) * 0x1p32), shifts[round][step % 4])
                (a, b, c, d) = (d, b &+ (sum << shift | sum >> (32 - shift)), b, c)
            }
            hash = zip(hash, [a, b, c, d]).map(&+)
        }
        return hash.flatMap { Jute.int(Int($0)).reversed() }
    }
}

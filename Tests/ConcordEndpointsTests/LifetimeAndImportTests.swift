import ConcordAPI
import ConcordBytes
import ConcordEndpoints
import ConcordHTTP
import ConcordModel
import ConcordReplica
import Testing

@Suite struct LifetimeAndImportTests {
    private let api = EndpointFixture()

    /// The same options in a put, a sequential creation, and both as steps of a transaction.
    private func requests(_ query: String, _ members: String) -> [(line: String, body: String)] {
        ["PUT /v1/kv/a?", "POST /v1/kv/a?sequential=s&", "POST /v1/kv?sequential=s&"].map { ($0 + query, "") }
            + [#""op":"put""#, #""op":"create","sequential":"s""#].map {
                ("POST /v1/txn", #"{"then":[{\#($0),"path":"/a","value":"",\#(members)}]}"#)
            }
    }

    @Test func `an invalid lifetime is refused with its cause`() {
        let rows = [
            ("ttl=0s", #""ttl":"0s""#, "from 1ms"), ("ttl=30", #""ttl":"30""#, "a unit"),
            ("container&ttl=1099511627776ms", #""container":true,"ttl":"1099511627776ms""#, "from 0ms"),
            ("ttl=1s&lease=none", #""ttl":"1s","lease":null"#, "lease and ttl exclude"),
            ("lease=0000000000000001&container", #""lease":"none","container":true"#, "lease and container exclude"),
        ]
        for (query, members, cause) in rows {
            for (line, body) in requests(query, members) {
                let problem = api.answer(line, body: body)?.problem
                #expect(problem?.status == 400 && problem?.detail.contains(cause) == true, "\(line) \(body)")
            }
        }
        #expect(api.answer("GET /v1/kv/a?ttl=1s")?.status == 400)
        #expect(api.answer("POST /v1/txn", body: #"{"then":[{"op":"get","path":"/a","ttl":"1s"}]}"#)?.status == 400)
    }

    @Test(arguments: NodeKind.allCases)
    func `only containers and TTL nodes show a time, and both readers agree on it`(kind: NodeKind) throws {
        var node = EndpointFixture.node()
        let expected: UInt64? = kind == .ttl ? 30_000 : kind == .container ? 0 : nil
        (node.kind, node.ttlMilliseconds) = (kind, expected ?? 0)
        let body = try #require(api.answer("GET /v1/kv/a", when: .answer(.node(node)))).body
        let document = NodeDocument(node, withValue: true)
        #expect(document.ttlMilliseconds == expected)
        #expect(NodeReader.read(body)?.node == document)
        #expect(JSONDocument.decodeReply(NodeDocument.self, from: body) == document)
        #expect(JSONDocument.decodeReply(NodeDocument.self, from: JSONDocument.encode(document)) == document)
        let raw = api.answer("GET /v1/kv/a?raw", when: .answer(.node(node)))
        #expect(raw?.header("concord-ttl-ms") == expected.map(String.init))
    }

    @Test func `an imported node survives its JSON`() throws {
        var full = ImportedNode(key: key("/a/é \"b\""), value: [0, 0xFF])
        let entries = [
            ACL.Entry(ACL.Permissions(rawValue: .max), ACLIdentity(.digest, Array("u:h".utf8))),
            ACL.Entry(.read, .anyone),
        ]
        (full.acl, full.lifetime) = (try #require(ACL(entries)), NodeLifetime(.container, milliseconds: 5))
        (full.createdAt, full.modifiedAt, full.nextSequence) = (1, 1 << 53 - 1, UInt64(UInt32.max))
        (full.version, full.aclVersion) = (.min, .max)
        let nodes = [full, ImportedNode(key: .root, value: nil), ImportedNode(key: key("/e"), value: [])]
        let list = nodes.map { String(decoding: TransactionElement(importing: $0).json, as: UTF8.self) }
        let body = #"{"overwrite":true,"nodes":[\#(list.joined(separator: ","))]}"#
        let asked = api.ask("POST /v1/import", ["Idempotency-Key: k"], body: body)
        #expect(asked?.operation == .zooKeeper(.importNodes(nodes, overwrites: true)))
        #expect(asked?.retry == .key([UInt8(ascii: "k")]))
    }

    @Test func `an import without nodes can raise the revision`() {
        let asked = api.ask("POST /v1/import", body: #"{"nodes":[],"min_revision":281474976710656}"#)
        #expect(asked?.operation == .zooKeeper(.raiseRevision(Revision(1 << 48))))
        for body in [
            #"{"nodes":[],"min_revision":281474976710657}"#, #"{"nodes":[{"path":"/a","value":""}],"min_revision":1}"#,
        ] {
            #expect(api.answer("POST /v1/import", body: body)?.status == 400)
        }
    }

    @Test func `an invalid import is refused with the place and the cause`() {
        func acl(_ scheme: String, _ id: String) -> String {
            #""acl":[{"scheme":"\#(scheme)","id":"\#(id)","permissions":1}]"#
        }
        let rows = [
            (#""value_base64":"""#, "either value"), (#""next_sequence":4294967296"#, "at most 4294967295"),
            (#""version":2147483648"#, "32-bit"), (#""created_ms":-1"#, "not negative"), (#""acl":[]"#, "an entry"),
            (#""acl":[{}]"#, "scheme, id and"), (acl("auth", ""), "one of"), (acl("ip", ""), "not valid"),
            (acl("world", "me"), "not valid"), (acl("sasl", String(repeating: "x", count: 4088)), "4096 bytes"),
            (#""container":true"#, "root"), (#""ttl":"0s""#, "from 1ms"),
        ]
        for (members, cause) in rows {
            let body = #"{"nodes":[{"path":"/a","value":""},{"path":"/","value":"",\#(members)}]}"#
            let problem = api.answer("POST /v1/import", body: body)?.problem
            #expect(problem?.status == 400 && problem?.index == 1, "\(cause)")
            #expect(problem?.detail.contains(cause) == true, "\(cause)")
        }
        #expect(api.answer("POST /v1/import", body: "{}")?.status == 400)
        for (count, status) in [(1000, nil), (1001, 413)] {
            let nodes = Array(repeating: #"{"path":"/a","value":null}"#, count: count).joined(separator: ",")
            #expect(api.answer("POST /v1/import", body: #"{"nodes":[\#(nodes)]}"#)?.status == status)
        }
    }
}

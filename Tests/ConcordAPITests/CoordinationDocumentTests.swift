import ConcordAPI
import Testing

/// Tests the JSON documents for leases, locks, guards, watches and services.
@Suite struct CoordinationDocumentTests {
    private func text(_ document: some Encodable) -> String {
        String(decoding: JSONDocument.encode(document), as: UTF8.self)
    }

    private func request<Document: RequestDocument>(_ type: Document.Type, _ text: String) throws -> Document {
        try JSONDocument.decodeRequest(type, from: [UInt8](text.utf8))
    }

    private func expectRefused<Document: RequestDocument>(_ type: Document.Type, _ texts: [String]) {
        for text in texts {
            #expect(throws: Problem.self, "\(text)") { try request(type, text) }
        }
    }

    /// Checks that `document` encodes to `text` and that `text` decodes to `document`.
    private func expect<Document: Codable & Equatable>(_ document: Document, is text: String) {
        #expect(self.text(document) == text)
        #expect(JSONDocument.decodeReply(Document.self, from: [UInt8](text.utf8)) == document)
    }

    @Test func `the keep-alive scan accepts only what the decoder reads alike`() {
        let body = Array(#" { "leases" : ["0000000000000001", "00000000000000aB" ] } "#.utf8)
        #expect(KeepAliveScan.leases(in: body) == [1, 0xAB])
        var variants: [[UInt8]] = []
        for position in body.indices {
            variants.append(Array(body[..<position]))
            for byte in #"0g ,"\]}"#.utf8 {
                var changed = body
                changed[position] = byte
                variants.append(changed)
            }
        }
        for variant in variants {
            guard let leases = KeepAliveScan.leases(in: variant) else { continue }
            let document = try? JSONDocument.decodeRequest(KeepAliveRequest.self, from: variant)
            let decoded: [UInt64]? = document?.leases.compactMap { UInt64($0, radix: 16) }
            #expect(decoded == leases && !leases.contains(0))
        }
        let tooMany = KeepAliveRequest(leases: Array(repeating: "0000000000000001", count: 10_001))
        #expect(KeepAliveScan.leases(in: JSONDocument.encode(tooMany)) == nil)
    }

    @Test func `lease requests take durations as text`() throws {
        #expect(try request(LeaseRequest.self, #"{"ttl":"10s"}"#).ttlMilliseconds == 10_000)
        #expect(text(LeaseRequest(ttlMilliseconds: 1500)) == #"{"ttl":"1500ms"}"#)
        expectRefused(
            LeaseRequest.self,
            ["{}", #"{"ttl":10}"#, #"{"ttl":""}"#, #"{"ttl":"10"}"#, #"{"ttl":null}"#, #"{"ttl":"1s","x":1}"#])
        #expect(try request(KeepAliveRequest.self, #"{"leases":["a"]}"#).leases == ["a"])
        expectRefused(KeepAliveRequest.self, ["{}", #"{"leases":"a"}"#, #"{"leases":[1]}"#])
    }

    @Test func `lease documents give times in milliseconds`() {
        let lease = LeaseDocument(lease: "00000000000003e8", ttlMilliseconds: 10_000, revision: 1000)
        expect(lease, is: #"{"lease":"00000000000003e8","revision":1000,"ttl_ms":10000}"#)
        expect(
            KeepAliveDocument(leases: [.renewed(lease), .failed(lease: "0f", code: "lease_expired")]),
            is: #"{"leases":[{"lease":"00000000000003e8","revision":1000,"ttl_ms":10000},"#
                + #"{"code":"lease_expired","lease":"0f"}]}"#)
        expect(
            LeaseStatusDocument(
                lease: "0f", ttlMilliseconds: 10, remainingMilliseconds: 5, revision: 7, nodes: ["/a"], locks: []),
            is: #"{"lease":"0f","locks":[],"nodes":["/a"],"remaining_ms":5,"revision":7,"ttl_ms":10}"#)
        expect(
            LeaseListDocument(revision: 7, leases: [.init(lease: "0f", ttlMilliseconds: 10)], next: "c"),
            is: #"{"leases":[{"lease":"0f","ttl_ms":10}],"next":"c","revision":7}"#)
        expect(LeaseEndDocument(lease: "0f", revision: 7), is: #"{"lease":"0f","revision":7}"#)
    }

    @Test func `a request for a lock has one value, as text or in base64`() throws {
        let whole = try request(LockRequest.self, #"{"lease":"0f","wait":"30s","value":"é"}"#)
        #expect(whole == LockRequest(lease: "0f", waitMilliseconds: 30_000, value: [0xC3, 0xA9]))
        #expect(try request(LockRequest.self, #"{"lease":"0f"}"#) == LockRequest(lease: "0f"))
        #expect(try request(LockRequest.self, #"{"lease":"0f","value_base64":"/w=="}"#).value == [0xFF])
        for request in [whole, LockRequest(lease: "0f"), LockRequest(lease: "0f", value: [0xFF])] {
            #expect(try self.request(LockRequest.self, text(request)) == request)
        }
        expectRefused(
            LockRequest.self,
            [
                "{}", #"{"lease":1}"#, #"{"lease":"0f","wait":30}"#, #"{"lease":"0f","wait":null}"#,
                #"{"lease":"0f","value":1}"#, #"{"lease":"0f","value_base64":"?"}"#,
                #"{"lease":"0f","value":"a","value_base64":"/w=="}"#, #"{"lease":"0f","ttl":"1s"}"#,
            ])
    }

    @Test func `lock documents include the holder and the waiters`() {
        expect(
            LockGrantDocument(path: "/x", token: 1001, lease: "0f", revision: 1001),
            is: #"{"lease":"0f","path":"/x","revision":1001,"token":1001}"#)
        expect(
            LockGrantDocument(path: "/x", token: 1001, lease: "0f", revision: 1001, repeated: true),
            is: #"{"lease":"0f","path":"/x","repeated":true,"revision":1001,"token":1001}"#)
        let free = LockDocument(path: "/x", revision: 7, holder: nil, queue: [], waiting: 0)
        expect(free, is: #"{"holder":null,"path":"/x","queue":[],"revision":7,"waiting":0}"#)
        let holder = LockHolderDocument(lease: "0f", token: 5, value: [0xFF])
        let held = LockDocument(path: "/x", revision: 7, holder: holder, queue: ["10"], waiting: 1)
        let heldText =
            #"{"holder":{"lease":"0f","token":5,"value_base64":"/w=="},"path":"/x","queue":["10"],"revision":7,"#
            + #""waiting":1}"#
        expect(held, is: heldText)
        expect(LockListDocument(revision: 9, locks: [held]), is: #"{"locks":[\#(heldText)],"revision":9}"#)
        expect(LockReleaseDocument(path: "/x", revision: 7), is: #"{"path":"/x","revision":7}"#)
        expect(GuardDocument(path: "/a", lock: "/x", revision: 7), is: #"{"lock":"/x","path":"/a","revision":7}"#)
        expectRefused(GuardRequest.self, ["{}", #"{"lock":null}"#, #"{"lock":"/x","path":"/a"}"#])
    }

    @Test func `a lock error includes the holder and the queue position`() throws {
        let document = LockProblemDocument(
            problem: Problem(.lockTimeout, "no"), holder: LockHolderDocument(lease: "0f", token: 5), place: 2)
        let text = text(document)
        #expect(text.contains(#""holder":{"lease":"0f","token":5,"value":null},"place":2"#))
        #expect(JSONDocument.decodeReply(LockProblemDocument.self, from: [UInt8](text.utf8)) == document)
        #expect(JSONDocument.decodeReply(Problem.self, from: [UInt8](text.utf8)) == document.problem)
    }

    @Test func `fencing tokens name their locks`() throws {
        func parse(_ text: String) throws -> [FencingTokenText] { try FencingTokenText.parse([UInt8](text.utf8)[...]) }
        let tokens = [
            FencingTokenText(token: 500, lock: try NodePath("/x")),
            FencingTokenText(token: 7, lock: try NodePath("/a \"b\", é")),
        ]
        let header = FencingTokenText.header(tokens)
        #expect(header == #"500; lock="/x", 7; lock="/a%20%22b%22,%20%C3%A9""#)
        #expect(try parse(header) == tokens)
        #expect(try parse(#" 500 ;lock="/x" "#) == [tokens[0]])
        for wrong in [
            "", "500", "500;", #"500; lock=/x"#, #"500; lock="/x"#, #"500; lock="x""#, #"-1; lock="/x""#,
            #"9007199254740992; lock="/x""#, #"500; lock="/x" 501; lock="/y""#, #"500; lock="/x","#,
            #"500; lock="/x/""#, String(repeating: #"1; lock="/x","#, count: 64) + #"1; lock="/x""#,
        ] {
            #expect(throws: Problem.self, "\(wrong)") { try parse(wrong) }
        }
    }

    @Test func `watch requests round-trip and invalid options are refused`() throws {
        let text = #"{"watches":[{"id":"a","path":"/a","scope":"subtree","after":7,"progress":"5s","values":false}]}"#
        var watch = WatchListRequest.Watch(id: "a", path: "/a")
        watch.scope = .subtree
        watch.after = 7
        watch.progressMilliseconds = 5000
        watch.values = false
        #expect(try request(WatchListRequest.self, text).watches == [watch])
        #expect(try request(WatchListRequest.self, self.text(WatchListRequest(watches: [watch]))).watches == [watch])
        expectRefused(
            WatchListRequest.self,
            [
                "{}", #"{"watches":[{"id":"a"}]}"#, #"{"watches":[{"id":"a","path":"/a","scope":"all"}]}"#,
                #"{"watches":[{"id":"a","path":"/a","from":1,"after":1}]}"#,
                #"{"watches":[{"id":"a","path":"/a","after":1,"initial":true}]}"#,
                #"{"watches":[{"id":"a","path":"/a","recursive":true}]}"#,
            ])
    }

    @Test func `every watch message is encoded with its type`() {
        let node = NodeDocument(
            path: "/a", value: .bytes([0x78]), revision: 7, createRevision: 1, version: 2, childRevision: 1)
        expect(
            WatchDocument(.initial(node)),
            is: #"{"node":{"child_revision":1,"children_count":0,"create_revision":1,"kind":"persistent","lease":null,"#
                + #""path":"/a","revision":7,"value":"x","version":2},"type":"initial"}"#)
        expect(WatchDocument(.synced(revision: 7), id: "a"), is: #"{"id":"a","revision":7,"type":"synced"}"#)
        expect(WatchDocument(.progress(revision: 7)), is: #"{"revision":7,"type":"progress"}"#)
        expect(WatchDocument(.noLeader), is: #"{"type":"no_leader"}"#)
        expect(
            WatchDocument(.end(reason: "stopping", revision: 7)),
            is: #"{"reason":"stopping","revision":7,"type":"end"}"#)
        expect(WatchDocument(.unknown(type: "news")), is: #"{"type":"news"}"#)
        let put = EventDocument(
            type: "put", path: "/a", value: .bytes([0xFF]), version: 1, createRevision: 7, previousRevision: nil)
        let delete = EventDocument(
            type: "delete", path: "/b", value: .omitted, version: 3, createRevision: 2, previousRevision: 5,
            lease: "0f", cause: "lease_expired")
        let events =
            #"[{"cause":"client","create_revision":7,"lease":null,"path":"/a","previous_revision":null,"type":"put","#
            + #""value_base64":"/w==","version":1},{"cause":"lease_expired","create_revision":2,"lease":"0f","#
            + #""path":"/b","previous_revision":5,"type":"delete","version":3}]"#
        expect(
            WatchDocument(.events(WatchEvents(revision: 7, events: [put, delete]))),
            is: #"{"events":\#(events),"revision":7,"type":"events"}"#)
        expect(
            WatchDocument(.events(WatchEvents(revision: 7, events: [], part: 2, isLast: false))),
            is: #"{"events":[],"last":false,"part":2,"revision":7,"type":"events"}"#)
    }

    @Test func `an instance needs a lease, an address and a port`() throws {
        let short = try request(RegistrationRequest.self, #"{"lease":"0f","address":"10.0.0.7","port":80}"#)
        #expect(short == RegistrationRequest(lease: "0f", address: "10.0.0.7", port: 80))
        let whole = RegistrationRequest(
            lease: "0f", address: "fd00::7", port: 80, tags: ["a"], zone: "z", weight: 2, metadata: ["k": "v"])
        #expect(try request(RegistrationRequest.self, text(whole)) == whole)
        expectRefused(
            RegistrationRequest.self,
            [
                "{}", #"{"lease":"0f","address":"10.0.0.7"}"#, #"{"lease":"0f","address":"10.0.0.7","port":65536}"#,
                #"{"lease":"0f","address":"10.0.0.7","port":80,"weight":-1}"#,
                #"{"lease":"0f","address":"10.0.0.7","port":80,"metadata":{"a":1}}"#,
                #"{"lease":"0f","address":"10.0.0.7","port":80,"draining":true}"#,
            ])
        expectRefused(DrainRequest.self, ["{}", #"{"draining":"true"}"#])
    }

    @Test func `services are encoded in the native, Prometheus and Traefik formats`() {
        let instance = InstanceDocument(id: "a", address: "10.0.0.7", port: 80, lease: "0f", revision: 7)
        let shown =
            #"{"address":"10.0.0.7","draining":false,"id":"a","lease":"0f","metadata":{},"port":80,"revision":7,"#
            + #""tags":[],"weight":1,"zone":null}"#
        expect(instance, is: shown)
        expect(
            ServiceDocument(service: "web", revision: 9, instances: [instance]),
            is: #"{"instances":[\#(shown)],"revision":9,"service":"web"}"#)
        expect(
            ServiceListDocument(revision: 9, services: [.init(name: "web", instances: 1)]),
            is: #"{"revision":9,"services":[{"instances":1,"name":"web"}]}"#)
    }

    @Test func `an IPv6 address has brackets where a port follows`() {
        #expect(AuthorityText.text(address: "fd00::7", port: 80) == "[fd00::7]:80")
        #expect(AuthorityText.text(address: "10.0.0.7", port: 80) == "10.0.0.7:80")
        #expect(AuthorityText.text(address: "web.example", port: 80) == "web.example:80")
    }
}

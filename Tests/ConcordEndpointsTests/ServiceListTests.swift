import ConcordAPI
import ConcordBytes
import ConcordEndpoints
import ConcordModel
import ConcordReplica
import ConcordScenarios
import Testing

/// Lists are assembled from the stored JSON without decoding it. These tests read them back with Foundation.
@Suite struct ServiceListTests {
    private struct TargetGroup: Decodable {
        var labels: [String: String]
    }

    private let api = EndpointFixture()
    private let lease = "0000000000000009"

    private func stored(_ request: RegistrationRequest) throws -> ServiceInstanceView {
        let body = String(decoding: JSONDocument.encode(request), as: UTF8.self)
        var document: [UInt8]?
        if case .service(.register(_, _, let bytes))? = api.ask("PUT /v1/services/web/a", body: body)?.operation {
            document = bytes
        }
        return ServiceInstanceView(
            id: Array("a".utf8), document: try #require(document), isDraining: false, lease: LeaseID(9),
            revision: Revision(3))
    }

    private func read<Document: Decodable>(_ target: String, _ answer: CoordinationAnswer) throws -> Document {
        let text = try #require(api.answer("GET /v1/services\(target)", when: .answer(.coordination(answer)))).text
        return try #require(JSONDocument.decodeReply(Document.self, from: Array(text.utf8)), "\(text)")
    }

    @Test func `any text in tags, zone and metadata is listed as it was registered`() throws {
        var random = SeededRandom(seed: 1)
        let pieces = ["\"", "\\", ",", "}", "{", "]", "[", ":", "\n", "\u{1}", "é", "port", "/"]
        func text() -> String { (0..<random.below(5)).map { _ in pieces[Int(random.below(13))] }.joined() }
        for _ in 0..<200 {
            let (tags, zone, metadata) = ([text(), text()], text(), [text(): text(), "key": text()])
            let view = try stored(
                .init(lease: lease, address: "::1", port: 80, tags: tags, zone: zone, weight: 7, metadata: metadata))
            let expected = InstanceDocument(
                id: "a", address: "::1", port: 80, tags: tags, zone: zone, weight: 7, metadata: metadata, lease: lease,
                revision: 3)
            let list: ServiceDocument = try read("/web", .instances([view, view]))
            #expect(list.instances == [expected, expected])
            let groups: [TargetGroup] = try read(
                "?format=prometheus", .registry([.init(service: [0x77], instance: view)]))
            #expect(groups.first?.labels["__meta_concord_zone"] == zone)
            #expect(groups.first?.labels["__meta_concord_tags"] == ",\(tags[0]),\(tags[1]),")
            #expect(groups.first?.labels["__meta_concord_metadata_key"] == metadata["key"])
        }
    }

    @Test(arguments: [("tag=a%22b", 1), ("tag=c", 1), ("tag=a", 0), ("zone=z%5C", 1), ("zone=z", 0), ("draining", 0)])
    func `filters compare the unescaped text`(_ query: String, _ count: Int) throws {
        let view = try stored(.init(lease: lease, address: "h", port: 80, tags: ["a\"b", "c"], zone: "z\\"))
        let list: ServiceDocument = try read("/web?\(query)", .instances([view]))
        #expect(list.instances.count == count)
    }

    @Test func `a truncated document never breaks the list`() throws {
        var view = try stored(.init(lease: lease, address: "h", port: 80, tags: ["\\"], metadata: ["k": "\""]))
        while view.document.popLast() != nil {
            let list: ServiceDocument = try read("/web", .instances([view]))
            #expect(list.instances.allSatisfy { $0.address == "h" && $0.port == 80 && $0.weight == 1 })
        }
    }

    @Test func `a list is sent again only if its instances have changed`() throws {
        let cluster = try SecuredCluster()
        let registration = #"PUT /v1/services/web/1 {"lease":"none","address":"h","port":"#
        try cluster.arrange(registration + "80}")
        let tag = try cluster.arrange("GET /v1/services/web").headers["ETag"] ?? ""
        for (change, status) in [("PUT /v1/kv/other v", 304), (registration + "81}", 200)] {
            try cluster.arrange(change)
            let client = cluster.dialHTTP(as: cluster.admin)
            client.send("GET /v1/services/web", headers: ["If-None-Match: \"0\", \(tag)"])
            #expect(try cluster.read(client).status == status && client.body.isEmpty == (status == 304))
        }
    }
}

import ConcordModel
import ConcordScenarios
import ConcordState
import Testing

/// The history of one of etcd's or Consul's keys, each of which has been written twice and deleted.
@Suite struct FlatHistoryTests {
    private let cluster: SecuredCluster
    private let key = Array("app/a".utf8)

    init() throws {
        cluster = try SecuredCluster()
        for value in ["first", "second"].map({ Array($0.utf8) }) {
            cluster.apply(
                .etcd(.transaction(EtcdTransaction(then: [.put(EtcdPut(key, value))]))),
                .consul(.transaction([ConsulStep(.set, key, value: value, flags: 7)])), as: .local)
        }
        cluster.apply(
            .etcd(.transaction(EtcdTransaction(then: [.delete(EtcdRange(key), returnsPrevious: false)]))),
            .consul(.transaction([ConsulStep(.delete, key)])), as: .local)
    }

    private func ask(_ name: String, _ rest: String = "", as token: String? = nil) throws -> ScriptedHTTPClient {
        try cluster.ask("GET /v1/undo?history&prefix=\(name)\(rest)", as: token ?? cluster.admin)
    }

    private func values(_ page: ScriptedHTTPClient) -> [Substring] { page.body.matches(of: /"value":"(.*?)"/).map(\.1) }

    private func status(_ name: String, with rights: Right...) throws -> Int {
        let id = "t\(cluster.lastIndex)"
        let token = cluster.issueToken(id)
        cluster.apply(.access(.setRole(AccessRole(name: Array(id.utf8), rights: rights))), as: .local)
        return try ask(name, as: token).status
    }

    @Test(arguments: ["etcd:app/a", "consul:app/a"]) func `it has the changes, newest first, in pages`(name: String)
        throws
    {
        let whole = try ask(name)
        #expect(whole.field("path") == name && values(whole) == ["second", "first"], "\(whole.body)")
        let page = try ask(name, "&limit=2")
        #expect(values(page) == ["second"])
        #expect(try values(ask(name, "&revision=" + page.field("next"))) == ["first"])
        #expect(try ask(String(name.dropLast())).status == 404)
    }

    @Test(arguments: ["/app", "etcd:", "consul:", "services:/web/", "etcd:a&time_ms=1", "etcd:a&next=1"])
    func `it takes one whole key`(name: String) throws {
        #expect(try ask(name).status == 400)
    }

    @Test func `that of etcd's key is for its readers, until etcd's clients compact it`() throws {
        let (reader, admin) = (Right(.read, etcd: EtcdRange(key)), Right(.cluster, .admin))
        for other in [Right(.kv, .admin), Right(.read, etcd: EtcdRange(key + [0x62])), Right(.consul, .admin), admin] {
            #expect(try status("etcd:app/a", with: other) == 403, "\(other.text)")
        }
        #expect(try status("etcd:app/a", with: reader) == 200)
        cluster.apply(.etcd(.transaction(EtcdTransaction(then: [.put(EtcdPut([0x78], []))]))), as: .local)
        cluster.apply(.etcd(.compact(Int64(cluster.state.revision.rawValue))), as: .local)
        #expect(try status("etcd:app/a", with: reader) == 403)
        #expect(try status("etcd:app/a", with: reader, admin) == 200)
    }

    @Test func `that of Consul's key is for its administrators, because Consul shows no old values`() throws {
        let prefix = Key(Array("app/".utf8))
        for other in [Right(.consul, .write, prefix), Right(.consul, .admin, Key(key + [0x62])), Right(.kv, .admin)] {
            #expect(try status("consul:app/a", with: other) == 403, "\(other.text)")
        }
        #expect(try status("consul:app/a", with: Right(.consul, .admin, prefix)) == 200)
    }
}

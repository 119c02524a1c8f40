import ConcordAPI
import ConcordEndpoints
import ConcordHTTP
import ConcordModel
import Testing

@Suite struct EndpointTableTests {
    private let api = EndpointFixture()

    /// Returns a valid request for the given endpoint.
    private func example(_ method: HTTPMethod, _ template: String) -> (line: String, body: String) {
        let path = EndpointTableTests.path(template)
        let lease = "\"lease\":\"\(EndpointTableTests.lease)\""
        switch (method, template) {
        case (.post, "/v1/leases"): return ("POST \(path)", "{\"ttl\":\"10s\"}")
        case (.post, "/v1/leases/keepalive"): return ("POST \(path)", "{\"leases\":[\"\(EndpointTableTests.lease)\"]}")
        case (.post, "/v1/leases/{id}/keepalive"), (.post, "/v1/leases/{id}/evict"): return ("POST \(path)", "")
        case (.post, "/v1/machines/{name}/leave"), (.put, "/v1/machines/{name}"): return ("\(method.name) \(path)", "")
        case (.post, "/v1/machines/{name}"): return ("POST \(path)", "[]")
        case (.delete, "/v1/machines/{name}"): return ("DELETE \(path)?as=left&lease=\(EndpointTableTests.lease)", "")
        case (.post, "/v1/locks/{path}"): return ("POST \(path)", "{\(lease)}")
        case (.delete, "/v1/locks/{path}"), (.delete, "/v1/services/{name}/{instance}"):
            return ("DELETE \(path)?lease=\(EndpointTableTests.lease)", "")
        case (.post, "/v1/txn"), (.post, "/v1/topics/{name}"): return ("POST \(path)", "{}")
        case (.put, "/v1/cluster/backup"): return ("PUT \(path)", #"{"every":"1h"}"#)
        case (.put, "/v1/moves"):
            return ("PUT \(path)", #"{"id":"1","run":"1","direction":"in","stage":"copying","prefixes":["/m/"]}"#)
        case (.put, "/v1/quotas"): return ("PUT \(path)?prefix=/a/", #"{"keys":1}"#)
        case (.delete, "/v1/quotas"): return ("DELETE \(path)?prefix=/a/", "")
        case (.post, "/v1/undo"): return ("POST \(path)", #"{"steps":[{"op":"put","key":"/a","value":""}]}"#)
        case (.get, "/v1/undo"), (.get, "/v1/undo/room"): return ("GET \(path)?prefix=/a", "")
        case (.post, "/v1/import"): return ("POST \(path)", #"{"nodes":[]}"#)
        case (.put, "/v1/topics/{name}"): return ("PUT \(path)", "{\"retain\":{}}")
        case (.post, "/v1/watch"): return ("POST \(path)", "{\"watches\":[{\"id\":\"w\",\"path\":\"/a\"}]}")
        case (.post, "/v1/schedules/{path}"): return ("POST \(path)", #"{\#(lease),"period":"1d"}"#)
        case (.patch, "/v1/schedules/{path}"): return ("PATCH \(path)", #"{\#(lease),"token":1,"succeeded":true}"#)
        case (.put, "/v1/guards/{path}"): return ("PUT \(path)", "{\"lock\":\"/x\"}")
        case (.put, "/v1/services/{name}/{instance}"):
            return ("PUT \(path)", "{\(lease),\"address\":\"h\",\"port\":80}")
        case (.put, "/v1/services/{name}/{instance}/drain"):
            return ("PUT \(path)?lease=\(EndpointTableTests.lease)", "{\"draining\":true}")
        case (.put, "/v1/services/{name}/{instance}/checks/{check}"): return ("PUT \(path)", #"{"status":"passing"}"#)
        case (.put, "/v1/auth/roles/{name}"): return ("PUT \(path)", #"{"rights":[]}"#)
        case (.put, "/v1/auth/login-rules/{name}"):
            return ("PUT \(path)", #"{"audience":"a","claims":{"sub":"*"},"roles":["admin"],"keys_url":"https://h/k"}"#)
        case (.put, "/v1/auth/tokens/{id}"): return ("PUT \(path)", #"{"roles":["r"],"certificate":"c"}"#)
        case (.patch, "/v1/auth/tokens/{id}"): return ("PATCH \(path)", #"{"ttl":"1h"}"#)
        case (.post, "/v1/auth/tokens/{id}/rotate"), (.post, "/v1/auth/init"):
            return ("POST \(path)", #"{"secret":"\#(String(repeating: "0", count: 64))"}"#)
        default: break
        }
        switch method {
        case .post where template.hasSuffix("leader"): return ("POST \(path)", "{\"to\":\"b\"}")
        case .post where template.hasSuffix("change"):
            return ("POST \(path)", "{\"remove\":[\"0000000000000000000000000000000b\"]}")
        case .post: return ("POST \(path)?sequential=s-", "v")
        case .put where template.hasSuffix("settings"): return ("PUT \(path)", "{\"settings\":{\"clients_max\":5}}")
        case .put: return ("PUT \(path)", "v")
        case .patch: return ("PATCH \(path)", "{\"increment\":1}")
        case .get, .head, .delete, .options, .other: return ("\(method.name) \(path)", "")
        }
    }

    private static let lease = "00000000000003e8"

    private static func path(_ template: String) -> String {
        template.replacing("{path}", with: "a").replacing("{id}", with: lease).replacing("{name}", with: "web")
            .replacing("{instance}", with: "1").replacing("{check}", with: "c")
    }

    @Test func `every endpoint accepts a valid request`() {
        var api = api
        api.caller = Caller(.local)
        for (method, template) in Endpoints.table {
            let (line, body) = example(method, template)
            if let answer = api.answer(line, body: body) {
                #expect(answer.status == 200, "\(line)")
            } else {
                #expect(api.ask(line, body: body) != nil, "\(line)")
            }
        }
    }

    @Test func `the table lists each endpoint once`() {
        let names = Endpoints.table.map { "\($0.method.name) \($0.pathTemplate)" }
        #expect(Set(names).count == names.count)
        #expect(names.contains("GET /v1/kv/{path}"))
        #expect(names.contains("GET /readyz"))
    }

    @Test func `an unsupported method gets 405 with an Allow header`() {
        for template in Set(Endpoints.table.map(\.pathTemplate)) {
            let known = Set(Endpoints.table.filter { $0.pathTemplate == template }.map { "\($0.method.name)" })
            let path = EndpointTableTests.path(template)
            for method in ["GET", "HEAD", "PUT", "POST", "PATCH", "DELETE", "OPTIONS", "TRACE", "BREW", "get"]
            where !known.contains(method) && !(method == "HEAD" && known.contains("GET")) {
                let answer = api.answer("\(method) \(path)")
                #expect(answer?.status == 405, "\(method) \(path)")
                let allow = Set((answer?.header("allow") ?? "").split(separator: ", ").map(String.init))
                #expect(allow == (known.contains("GET") ? known.union(["HEAD"]) : known), "\(method) \(path)")
                if method != "HEAD" { #expect(answer?.problem?.code == .methodNotAllowed) }
            }
        }
    }

    @Test func `HEAD works wherever GET does`() throws {
        for (method, template) in Endpoints.table where method == .get && !template.hasPrefix("/v1/kv") {
            let path = EndpointTableTests.path(template)
            guard let get = api.answer("GET \(path)") else {
                #expect(api.ask("HEAD \(path)") != nil)
                continue
            }
            let head = try #require(api.answer("HEAD \(path)"))
            #expect(head.body.isEmpty)
            #expect(head.header("content-length") == String(get.body.count))
            #expect(head.status == get.status)
        }
    }

    @Test func `unknown paths return 404`() {
        for path in [
            "/v1", "/v1/", "/v2/kv/a", "/v1/kvs", "/v1/KV/a", "//v1/kv/a", "/v1/%6bv/a", "/v1/status/",
            "/v1/cluster/x",
            "/metrics/", "/livez/", "/v1/%73tatus",
        ] {
            let answer = api.answer("GET \(path)")
            #expect(answer?.status == 404, "\(path)")
            #expect(answer?.problem?.code == .notFound)
        }
        #expect(api.answer("OPTIONS *")?.status == 404)
    }
}

import ConcordAPI
import ConcordEndpoints
import ConcordModel
import ConcordRaft
import ConcordReplica
import Testing

@Suite struct ClusterTests {
    private let api = EndpointFixture()

    @Test func `cluster information comes from the replica`() throws {
        let question = try #require(api.ask("GET /v1/cluster?timeout=1s"))
        guard case .cluster = question.body else {
            Issue.record("unexpected replica request")
            return
        }
        #expect(question.timeoutMilliseconds == 1000)
        let view = ClusterView(
            clusterID: ClusterID(0xCD), leader: MemberID(1),
            members: [
                ClusterView.Member(
                    id: MemberID(1), name: "one", peerAddress: "127.0.0.1:7401", clientURL: "http://127.0.0.1:7400",
                    build: "x", featureLevel: 3, role: .voter, matchIndex: LogIndex(9), lag: 0, silentMilliseconds: 3),
                ClusterView.Member(
                    id: MemberID(2), name: "two", peerAddress: "127.0.0.1:7411", clientURL: nil, build: nil,
                    role: .learner, matchIndex: nil, lag: nil, silentMilliseconds: nil),
            ], featureLevel: 2)
        let answer = try #require(api.answer("GET /v1/cluster", when: .cluster(view)))
        #expect(
            answer.text
                == #"{"cluster_id":"000000000000000000000000000000cd","feature_level":2,"leader":"00000000000000000000000000000001","members":["#
                + #"{"build":"x","client_url":"http://127.0.0.1:7400","feature_level":3,"id":"00000000000000000000000000000001","lag":0,"leader":true,"#
                + #""match_index":9,"name":"one","peer_address":"127.0.0.1:7401","priority":50,"role":"voter","silent_ms":3},"#
                + #"{"id":"00000000000000000000000000000002","leader":false,"name":"two","peer_address":"127.0.0.1:7411","priority":50,"role":"learner"}]}"#
        )
        #expect(JSONDocument.decodeReply(ClusterDocument.self, from: answer.body)?.members.count == 2)
    }

    @Test func `the status is served locally and is marked as local`() throws {
        let answer = try #require(api.answer("GET /v1/status"))
        #expect(answer.status == 200)
        #expect(
            answer.text
                == #"{"agreement":"agreed","anonymous_writes":true,"#
                + #""applied_index":89,"boot":3,"build":"test","cluster_clock_ms":1234,"#
                + #""cluster_id":"000000000000000000000000000000cd","commit_index":90,"compared_index":88,"consistency":"local","epoch":4,"feature_level":1,"#
                + #""last_index":91,"leader":"000000000000000000000000000000ab","leader_url":"http://127.0.0.1:7400","#
                + #""member":"000000000000000000000000000000ab","name":"one","nodes_count":6,"ready":true,"revision":70,"#
                + #""role":"leader","state_bytes":700,"state_bytes_max":900,"state_hash":"000000000000000000000000000000ef","#
                + #""state_nodes_max":10,"term":5,"version":"0.1.0","waiting_requests":2}"#
        )
        #expect(JSONDocument.decodeReply(StatusDocument.self, from: answer.body)?.role == "leader")
    }

    @Test func `invalid settings are refused`() {
        func detail(_ body: String) -> String? {
            let problem = api.answer("PUT /v1/cluster/settings", body: body)?.problem
            return problem?.code == .invalidRequest ? problem?.detail : nil
        }
        #expect(detail(#"{"settings":{}}"#) != nil)
        #expect(detail(#"{"clients_max":5}"#) != nil)
        #expect(detail(#"{"settings":{"clients_max":-1}}"#) != nil)
        #expect(detail(#"{"settings":{"clients_max":1.5}}"#) != nil)
        #expect(detail(#"{"settings":{"clients_max":"5"}}"#) != nil)
        #expect(detail(#"{"settings":{"client_max":5}}"#)?.contains("did you mean clients_max?") == true)
        #expect(detail(#"{"settings":{"a\nb":5}}"#)?.contains("'a\\x0ab'") == true)
        #expect(detail("") != nil)
        #expect(
            api.answer("PUT /v1/cluster/settings", ["If-Match: *"], body: #"{"settings":{"clients_max":5}}"#)?.status
                == 400)
        for setting in Setting.allCases {
            for value in [setting.apiRange.lowerBound, setting.apiRange.upperBound] {
                #expect(
                    api.ask("PUT /v1/cluster/settings", body: "{\"settings\":{\"\(setting.name)\":\(value)}}") != nil)
            }
            #expect(
                detail("{\"settings\":{\"\(setting.name)\":\(setting.apiRange.upperBound + 1)}}")?.contains(
                    setting.name)
                    == true)
        }
    }

    /// Rejecting a large body must not cost the event loop more than handling a small one.
    @Test func `an oversized JSON body is refused without being parsed`() {
        let api = EndpointFixture()
        let padding = String(repeating: " ", count: EndpointLimits.documentBytesMax)
        for request in ["PUT /v1/cluster/settings", "PATCH /v1/kv/a"] {
            #expect(api.answer(request, body: padding + "{}")?.status == 413)
        }
        #expect(api.answer("PATCH /v1/kv/a", body: #"{"increment":9e18}"#)?.status == 400)
    }
}

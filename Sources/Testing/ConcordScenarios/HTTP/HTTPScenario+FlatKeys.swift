import ConcordReference

// The names, values and flags of etcd's and Consul's keys in the routes of undo, usage and quotas.
extension HTTPScenario {
    func nameFlatKeys() throws {
        let at = max(revision, 1) + 1
        let keys = [
            #""key":"consul:u/a","value":"v","flags":"18446744073709551615""#, #""key":"etcd:u/b","value":"""#,
            #""key_base64":"ZXRjZDp1L/8=","value_base64":"/wA=""#,
        ]
        func undo(_ steps: [String]) -> Request {
            Request("POST /v1/undo", #"{"steps":[\#(steps.map { #"{"op":"put",\#($0)}"# }.joined(separator: ","))]}"#)
        }
        func page(_ key: Int, bytes: Int, next: String = "") -> Reply {
            let figures = #""create_revision":\#(at),"revision":\#(at),"bytes":\#(bytes)"#
            return .json(#"{"revision":\#(at),"feature_level":7,"keys":[{\#(keys[key]),\#(figures)}]\#(next)}"#)
        }
        let written = Reply.json(#"{"revision":\#(at)}"#)
        try ask(undo(keys), written.logging("put consul:u/a", "put etcd:u/b", "put etcd:u/\u{FFFD}"))
        try ask(Request("GET /v1/undo?prefix=consul:u&values"), page(0, bytes: 94))
        let listing = "GET /v1/undo?prefix=etcd:u/&values&limit=1&revision=\(at)"
        try ask(Request(listing), page(1, bytes: 68, next: #","next":"_nUvYg""#))
        try ask(Request(listing + "&next=_nUvYg"), page(2, bytes: 70))
        try ask(Request("GET /v1/undo?prefix=etcd:v&next=_nUvYg"), .invalid("not a cursor"))

        let figures = #""keys":2,"bytes":138,"history_bytes":328"#
        try ask(
            Request("GET /v1/usage?prefix=etcd:u"),
            .json(#"{"name":"etcd:u",\#(figures),"rows":[{"name":"etcd:u/","is_prefix":true,\#(figures)}]}"#))
        let (target, quota) = ("/v1/quotas?prefix=etcd:u/", #""prefix":"etcd:u/","limits":{"bytes":200,"keys":2}"#)
        try ask(
            Request("PUT \(target)", #"{"bytes":200,"keys":2}"#), .json("{\(quota)}").logging("quota etcd:u/ 200 2 0"))
        try ask(Request("GET /v1/quotas"), .json(#"{"quotas":[{\#(quota),"used":{"bytes":138,"keys":2}}]}"#))
        let left = Reply(body: .containing(#""bytes":62"#), headers: Reply.alive.headers)
        try ask(Request("GET /v1/undo/room?prefix=etcd:u/b"), left)
        let refused = Reply.problem(
            507, "no_space", "the quota of etcd:u/ allows only 2 keys", path: "etcd:u/c", with: ["index": 0.json])
        try ask(undo([#""key":"etcd:u/c","value":"""#]), refused.setting(\.isSubmitted, true))
        try ask(
            Request("DELETE \(target)"), .json(#"{"prefix":"etcd:u/","limits":{}}"#).logging("quota etcd:u/ 0 0 0"))
    }
}

import ConcordAPI
import ConcordReference
import Testing

/// Malformed requests are refused before they reach the replica. The reference model predicts the other refusals.
@Suite struct InvalidRequestTests {
    private let api = EndpointFixture()
    private let lease = #""lease":"0000000000000001""#

    /// - Parameter request: a method, a target and perhaps a body, in which each of the values takes the place of `$`.
    private func refuse(_ request: String, _ values: [String] = [""], as code: ErrorCode = .invalidRequest) {
        for value in values {
            let parts = request.replacing("$", with: value).split(separator: " ", maxSplits: 2)
            let problem = api.answer("\(parts[0]) \(parts[1])", body: parts.dropFirst(2).joined())?.problem
            #expect(problem?.code == code && problem?.detail.isEmpty == false, "\(request) with \(value.prefix(80))")
        }
    }

    @Test func `each invalid request of the simulator's clients is refused`() {
        for request in RequestGenerator.invalidRequests { refuse(String(request)) }
    }

    @Test func `a malformed parameter is refused`() {
        refuse("GET /v1/kv/a?$", ["raw&raw", "raw&%72aw", "raw&&children", "=", "=raw", "%zz", "raw=true=true"])
        refuse("GET /v1/kv/a?consistency$", ["", "=", "=Local", "=%256cocal"])
        refuse("GET /v1/kv/a?revision=$", ["", "-1", "+1", "1.0", "0x1", "1e3", "18446744073709551616", "%201"])
        refuse("GET /v1/kv/a?timeout=$", ["", "5", "2m", "5d", "-1s", "1.5s", "99999999999999999999s"])
        refuse("GET /v1/$=x", ["kv?children&limit", "kv/a?history&next", "kv/a?wait=1s&after", "topics/t?from"])
        refuse("DELETE /v1/$=x", ["kv/a?recursive&batch", "locks/a?lease=0000000000000001&token"])
        refuse("DELETE /v1/leases/$", ["zzzzzzzzzzzzzzzz", "-000000000000001"])
        for valid in ["raw=True", "revision=01", "min_revision=0", "children=false"] {
            #expect(api.ask("GET /v1/kv/a?\(valid)") != nil, "\(valid)")
        }
    }

    @Test func `parameters that do not belong together are refused`() {
        refuse("GET /v1/kv/a?$", ["recursive", "count", "limit=5", "next=x", "children=false&values", "directory"])
        refuse("GET /v1/$", ["kv?children&count&values", "kv/a?history&raw", "topics/t?follow&wait=1s"])
        refuse("POST /v1/kv$ v", ["?sequential=a&parents", "/a?sequential=s&directory"])
        refuse("DELETE /v1/kv/a?recursive=false&batch")
    }

    @Test func `a malformed path is refused wherever it stands`() {
        let paths = ["/a", "a/", "a//b", "..", "%00", "a%0Ab", "%FF", "%zz", String(repeating: "n", count: 4096)]
        for request in ["POST /v1/locks/$ {\(lease)}", "GET /v1/locks/$", #"PUT /v1/guards/$ {"lock":"/x"}"#] {
            refuse(request, paths, as: .invalidPath)
        }
        refuse("GET /v1/$", ["locks?prefix=x", "watch?path=a", "watch?path=/a/", "topics/"], as: .invalidPath)
        refuse(#"PUT /v1/guards/g {"lock":"x"}"#, as: .invalidPath)
        refuse(#"POST /v1/watch {"watches":[{"id":"a","path":"a"}]}"#, as: .invalidPath)
        refuse(#"PUT /v1/services/s/.. {\#(lease),"address":"h","port":80}"#, as: .invalidPath)
    }

    @Test func `a document must be strict JSON, with each member once and of its type`() {
        let documents = [
            "PATCH /v1/kv/n": [#""increment":1"#], "POST /v1/leases": [#""ttl":"10s""#], "POST /v1/locks/l": [lease],
            "POST /v1/leases/keepalive": [#""leases":["0000000000000001"]"#], "PUT /v1/guards/g": [#""lock":"/x""#],
            "PUT /v1/services/s/i": [lease, #""address":"h""#, #""port":80"#],
            "PUT /v1/services/s/i/drain?lease=none": [#""draining":true"#],
        ]
        let shapes = ["", "{", "[]", "null", "{@", "{@}}", "{@,}", #"{@,"x":1}"#, "{@,@}", "{@} {}", "\u{FEFF}{@}"]
        for (line, members) in documents {
            refuse(line + " $", shapes.map { $0.replacing("@", with: members.joined(separator: ",")) })
            for member in members {
                let others = members.filter { $0 != member }
                let wrong = "\(member.prefix { $0 != ":" }):{}"
                refuse(line + " {$}", [others, others + [wrong]].map { $0.joined(separator: ",") })
            }
        }
    }

    @Test func `a member with a bad value is refused`() {
        refuse(#"POST /v1/leases {"ttl":"$"}"#, ["-1s", "10", "1.5s", "10 s", "s", "", "10S", "99999999999999999999h"])
        refuse(#"POST /v1/leases/keepalive {"leases":["1"]}"#)
        refuse("POST /v1/locks/l {$}", [#""lease":"1""#, lease + #","wait":30"#, lease + #","value_base64":"Y""#])
        refuse(#"POST /v1/locks/l {\#(lease),"value":"$"}"#, [String(repeating: "v", count: 66_000)], as: .tooLarge)
        refuse(#"PUT /v1/services/s/i {\#(lease),"port":80,"address":"$"}"#, ["", "10.0.0.7:80", "h; }"])
        let instance = #"PUT /v1/services/s/i {\#(lease),"address":"h","port":$}"#
        refuse(instance, ["65536", "-1", "80.5", #"80,"weight":-1"#, #"80,"tags":[1]"#, #"80,"metadata":{"a":1}"#])
        let watch = #"POST /v1/watch {"watches":[{"id":"a","path":"/",$}]}"#
        refuse(watch, [#""scope":"all""#, #""after":1,"initial":true"#, #""progress":"1h""#])
        refuse("POST /v1/cluster/leader $", [#"{"to":null}"#, #"{"to":5}"#, #"{"from":"a"}"#, "null"])
    }
}

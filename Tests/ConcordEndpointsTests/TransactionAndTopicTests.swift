import ConcordAPI
import ConcordBytes
import ConcordEndpoints
import ConcordHTTP
import ConcordModel
import Testing

@Suite struct TransactionAndTopicTests {
    private let api = EndpointFixture()

    private func list(_ element: String, _ count: Int) -> String {
        "[" + Array(repeating: element, count: count).joined(separator: ",") + "]"
    }

    @Test func `an invalid transaction is refused with the place and the cause`() {
        let steps = [
            (#""op":"put""#, "either value or"), (#""op":"pot""#, "unknown op"),
            (#""op":"get","by":1"#, "by is not valid for get"), (#""op":"get","op":"get""#, "duplicate"),
            (#""op":"get","#, "expected a string"), (#""op":"get","x":1"#, "unknown member"),
            (#""op":"put","value":1"#, "expected a string"), (#""op":"put","value_base64":"*""#, "base64"),
            (#""op":"put","value":"\ud800""#, "surrogate"), (#""op":"increment","by":1.5"#, "whole number"),
            (#""op":"increment","by":9007199254740992"#, "too large"), (#""op":"list","limit":0"#, "limit must"),
            (#""op":"delete","if_revision":[]"#, "1 to 64"), (#""op":"delete","tokens":[{}]"#, "lock and token"),
            (#""op":"create","value":"","sequential":"a/""#, "prefix"),
        ]
        let rows =
            steps.map { (#"{"else":[{"op":"get","path":"/"},{"path":"/a",\#($0)}]}"#, "else[1]: ", $1) } + [
                ("", "", "empty"), ("[]", "", "an object"), ("{} x", "", "follows"), (#"{"if":["#, "", "ends at"),
                (#"{"if":[{"path":"/a"}]}"#, "if[0]: ", "one field"),
                (#"{"if":[{"path":"/a","held":true}]}"#, "if[0]: ", "go with lock"),
                (#"{"then":[{"op":"delete","path":"/"}]}"#, "then[0]: ", "root"),
            ]
        for (body, place, cause) in rows {
            let problem = api.answer("POST /v1/txn", body: body)?.problem
            let detail = problem?.detail ?? ""
            #expect(problem?.status == 400 && detail.hasPrefix(place) && detail.contains(cause), "\(body): \(detail)")
        }
    }

    @Test func `each limit of a request is reached and not exceeded`() throws {
        let (get, delete) = (#"{"op":"get","path":"/"}"#, #"{"then":[{"op":"delete","path":"/a","#)
        let rows: [(Int, (Int) -> (String, String))] = [
            (1000, { ("POST /v1/txn", #"{"if":\#(list(#"{"path":"/","version":0}"#, $0))}"#) }),
            (600, { ("POST /v1/txn", #"{"else":\#(list(get, 400)),"then":\#(list(get, $0))}"#) }),
            (1000, { ("POST /v1/txn", #"{"then":[{"op":"list","path":"/","limit":\#($0)}]}"#) }),
            (64, { ("POST /v1/txn", delete + #""if_revision":\#(list("1", $0))}]}"#) }),
            (64, { ("POST /v1/txn", delete + #""tokens":\#(list(#"{"lock":"/l","token":1}"#, $0))}]}"#) }),
            (64 << 10, { ("PUT /v1/auth/roles/r", #"{"rights":[]}"# + String(repeating: " ", count: $0 - 13)) }),
            (253, { ("POST /v1/topics/a/" + String(repeating: "n", count: $0), "") }),
            (100_000, { ("PUT /v1/topics/t", #"{"retain":{"messages":\#($0)}}"#) }),
            (256 << 20, { ("PUT /v1/topics/t", #"{"retain":{"bytes":\#($0)}}"#) }),
            (31_536_000_000, { ("PUT /v1/topics/t", #"{"retain":{"age":"\#($0)ms"}}"#) }),
            (-1000, { ("PUT /v1/topics/t", #"{"retain":{"age":"\#(-$0)ms"}}"#) }),
        ]
        for (limit, request) in rows {
            let (edge, past) = (request(limit), request(limit + 1))
            let command = Command(operation: try #require(api.ask(edge.0, body: edge.1)?.operation))
            let isRefused = [400, 413].contains(api.answer(past.0, body: past.1)?.status)
            #expect(isRefused && EncodedCommand(command).decoded == command, "\(edge.0) \(limit)")
        }
    }

    @Test func `the largest transaction fits in a command`() throws {
        let (head, tail) = (Array(#"{"then":[{"op":"put","path":"/a","value":""#.utf8), Array(#""}]}"#.utf8))
        let value = [UInt8](repeating: 0x61, count: ParsedTransaction.bytesMax - head.count - tail.count)
        let body = head + value + tail
        let command = Command(operation: .transaction(try ParsedTransaction(body).transaction))
        let (fits, isRefused) = (
            EncodedCommand(command).decoded == command, (try? ParsedTransaction(body + [32])) == nil
        )
        #expect(fits && isRefused)
    }
}

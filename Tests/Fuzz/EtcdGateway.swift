import ConcordAPI
import ConcordBytes
import ConcordEtcd
import ConcordGateway
import ConcordHTTP
import ConcordText

/// Fuzzes the JSON of etcd's gateway. A call that cannot last gets exactly one response, whose body is JSON, and leaves
/// its connection open. Nothing may stay counted once the connections have closed.
///
/// The input is a list of lines, each a byte that picks the route and then the body.
func fuzz(_ input: [UInt8]) {
    var fixture = EtcdFixture()
    var channel = fixture.connect(0)
    var lasting: [Channel] = []
    for line in input.split(separator: 0x0A) {
        let method = EtcdFrontEnd.methods[Int(line[line.startIndex] &- 0x30) % EtcdFrontEnd.methods.count]
        let head = "POST \(method.gatewayPath) HTTP/1.1\r\nHost: localhost\r\nContent-Length: \(line.count - 1)\r\n\r\n"
        fixture.receive(Array(head.utf8) + line.dropFirst(), on: channel)
        guard !method.isLasting else {
            // It stays open, so that it sees what follows.
            lasting.append(channel)
            channel = fixture.connect(channel.key + 1)
            continue
        }
        var parser = HTTPResponseParser()
        guard case .response(let response) = parser.parse(&channel.output), channel.output.isEmpty,
            channel.stage == .open
        else { preconditionFailure("a request has not exactly one response") }
        precondition((try? StrictJSON.check(response.body)) != nil, "a response is not JSON")
    }
    fixture.close(lasting + [channel])
}

import ConcordAPI
import ConcordBytes
import ConcordConsul
import ConcordEndpoints
import ConcordGateway
import ConcordHTTP
import ConcordState
import ConcordText

private let endpoints = Endpoints(settings: EndpointSettings(version: "0", build: "0"))

/// Fuzzes Consul's API. A request gets exactly one response unless it blocks, never 503, and JSON if it says so. One
/// that is refused changes nothing. The state loads from its image, and nothing stays counted after the connections.
///
/// The input is a list of lines, each a byte that picks the method, the target after `/v1/`, a space and the body.
func fuzz(_ input: [UInt8]) {
    var fixture = MemberFixture { gateway in
        var settings = ConsulSettings()
        settings.inlineBytes = 600
        settings.probeAllowList = .everything
        let service = ConsulFrontEnd(settings: settings, gateway)
        return [HTTPFrontEnd(endpoints, gateway, service: service), service]
    }
    var channels: [Channel] = []
    for line in input.split(separator: 0x0A) {
        let method = ["GET", "PUT", "DELETE", "POST"][Int(line[line.startIndex] % 4)]
        let target = line.dropFirst().prefix { $0 != 0x20 }
        let body = line.dropFirst(target.count + 2)
        let head = " HTTP/1.1\r\nHost: localhost\r\nContent-Length: \(body.count)\r\n\r\n"
        let (channel, before) = (fixture.connect(UInt64(channels.count)), fixture.state.revision)
        channels.append(channel)
        fixture.receive(Array("\(method) /v1/".utf8) + Array(target) + Array(head.utf8) + Array(body), on: channel)
        guard !channel.output.isEmpty else {
            precondition(method == "GET" && target.contains(UInt8(ascii: "?")), "a request that cannot block does")
            continue
        }
        var parser = HTTPResponseParser()
        guard case .response(let response) = parser.parse(&channel.output), channel.output.isEmpty else {
            preconditionFailure("a request has not exactly one response")
        }
        precondition(response.status != 503, "Vault gives up its lock on 503")
        precondition(response.status == 200 || fixture.state.revision == before, "a refusal has changed the state")
        if response.headers.first("content-type")?.elementsEqual("application/json".utf8) == true {
            precondition((try? StrictJSON.check(response.body)) != nil, "a response is not JSON")
        }
    }
    fixture.close(channels)
    fixture.checkImage()
}

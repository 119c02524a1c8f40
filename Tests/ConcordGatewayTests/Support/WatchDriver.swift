import ConcordReplica
import ConcordBytes
import ConcordEndpoints
import ConcordGateway
import ConcordModel
import ConcordScenarios
import ConcordScripted

/// Serves watches from a cluster of one, from the time 5,000. Output stays in its buffers until the test reads it.
final class WatchDriver: ServedCluster {
    /// A value that fills a stream's output buffer.
    static let padding = String(repeating: "~", count: OverloadLimits.streamOutputBytes)

    init() {
        let endpoints = Endpoints(settings: EndpointSettings(version: "test", build: "test"))
        super.init(count: 1) { $0.add(HTTPFrontEnd(endpoints, $0.gateway)) }
        port.send = { _ in }
        pass(5000 - scripted.now)
    }

    /// Writes each operation in an entry of its own, without waiting for the watches in between.
    func writeInTurns(_ operations: Operation...) throws {
        for operation in operations {
            scripted.send(.write(operation, .none), to: members[0])
            try scripted.turn(members[0])
        }
        settle()
    }

    func put(_ path: String, _ value: String) {
        apply(.put(PutOperation(key: Key(text: path), value: Array(value.utf8))))
    }

    /// Opens one stream that watches each path from the first revision.
    func watch(_ paths: String...) -> ScriptedHTTPClient { watch(all: paths) }

    func watch(all paths: [String]) -> ScriptedHTTPClient {
        let watches = paths.map { #"{"id":"\#($0)","path":"\#($0)","from":1}"# }.joined(separator: ",")
        return send(#"POST /v1/watch {"watches":[\#(watches)]}"#)
    }

    /// Sends requests on a new connection.
    func send(_ requests: String...) -> ScriptedHTTPClient {
        let client = dialHTTP()
        for request in requests { client.send(request) }
        settle()
        return client
    }

    /// Takes the output that is there now.
    func response(on client: ScriptedHTTPClient) throws -> String {
        try client.read()
        gateway.markDirty(client.channel)
        return client.takeBody()
    }

    /// Returns what the client receives before `marker`.
    func read(_ client: ScriptedHTTPClient, until marker: String) throws -> Substring {
        var text = ""
        while true {
            settle()
            guard !client.channel.output.isEmpty else {
                throw Violation("'\(marker)' does not follow \(text.suffix(200))")
            }
            text += try response(on: client)
            if let found = text.firstRange(of: marker) { return text[..<found.lowerBound] }
        }
    }
}

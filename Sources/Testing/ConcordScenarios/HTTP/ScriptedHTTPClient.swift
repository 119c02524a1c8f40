import ConcordBytes
package import ConcordGateway
package import ConcordScripted

/// Lends the scenario's HTTP client to tests that look at a response instead of predicting it.
package final class ScriptedHTTPClient {
    private let link: HTTPScenario.Link
    private let port: MemoryPort
    private var response: HTTPScenario.Response?

    package init(on channel: Channel, of port: MemoryPort, token: String?) {
        link = HTTPScenario.Link(channel, HTTPScenario.Identity(token: token), port.gateway)
        self.port = port
    }

    package var channel: Channel { link.channel }
    /// This is 0 until the response begins.
    package var status: Int { response?.status ?? 0 }
    package var headers: [String: String] { response?.headers ?? [:] }
    /// What has been read after the first head, including the responses to pipelined requests.
    package var body: String { response?.body ?? "" }

    /// - Parameter text: `METHOD TARGET`, and any body after another space.
    package func send(_ text: String, headers: [String] = []) {
        let words: [Substring] = text.split(separator: " ", maxSplits: 2) + [""]
        var request = HTTPScenario.Request("\(words[0]) \(words[1])", String(words[2]))
        request.headers = headers
        if headers.contains(where: { $0.hasPrefix("Host:") }) { request.host = nil }
        port.receive(Array((link.head(of: request) + request.body).utf8), on: channel)
    }

    /// Takes the output that is there now.
    package func read() throws {
        link.read()
        guard !link.input.isEmpty else { return }
        if response == nil {
            response = try link.takeHead()
            link.isChunked = headers["Transfer-Encoding"] != nil
        }
        response?.body += String(decoding: try link.takeStream().bytes, as: UTF8.self)
    }

    /// Returns the body so far, and forgets it.
    package func takeBody() -> String {
        defer { response?.body = "" }
        return body
    }
}

import ConcordCommandLine
import Foundation

/// `concord-jepsen serve`: serves the index and the reports of a directory on the loopback interface.
package struct ServeCommand: Sendable {
    private static let store = Argument("DIR", .path("DIR"), help: "A run, a suite, or a directory that holds them.")
    private static let port = Flag(
        "port", .integer(in: 0...65_535), default: "0", help: "The port on 127.0.0.1; 0 chooses a free one.")

    static let declaration = CommandDeclaration(
        "serve", summary: "Serves the reports of a directory to a browser.",
        discussion: "Pages are made on request, so reloading the index shows the progress of a suite. Ctrl-C stops it.",
        arguments: [store], flags: [port],
        examples: [.init("serve store --port 8080", "All runs in ./store, at http://127.0.0.1:8080/")])

    private let directory: String

    package init(directory: String) { self.directory = directory }

    /// Returns only if the server cannot start.
    static func run(_ arguments: ParsedArguments) -> CheckCommand.Outcome {
        do {
            let directory = arguments[store]
            guard (try? FileManager.default.contentsOfDirectory(atPath: directory)) != nil else {
                throw RunError("'\(directory)' is not a readable directory")
            }
            let listener = try LoopbackSocket.listening(on: UInt16(arguments[port]))
            StandardStream.output.write("Serving the reports at http://127.0.0.1:\(listener.port)/\n")
            ServeCommand(directory: directory).accept(from: listener)
        } catch {
            return CheckCommand.Outcome(code: .usage, error: "concord-jepsen serve: \("\(error)".printable)\n")
        }
    }

    /// Each connection gets a thread, because browsers open connections that they leave idle.
    private func accept(from listener: LoopbackSocket) -> Never {
        let slots = DispatchSemaphore(value: ReportLimits.connectionsMax)
        while true {
            guard listener.wait(reading: true, until: .now + .seconds(60)), let socket = listener.accepted() else {
                continue
            }
            guard slots.wait(timeout: .now()) == .success else {
                _ = socket.send(Array(refusal("503 Service Unavailable", "Too many connections.").utf8))
                continue
            }
            Thread.detachNewThread {
                serve(socket)
                slots.signal()
            }
        }
    }

    private func serve(_ socket: LoopbackSocket) {
        var request: [UInt8] = []
        var answer: String?
        var deadline = ContinuousClock.now + .seconds(10)
        while answer == nil, socket.wait(reading: true, until: deadline), case .moved(let bytes) = socket.receive() {
            request += bytes
            answer = response(to: request)
        }
        var unsent = Array((answer ?? "").utf8)
        deadline = .now + .seconds(60)
        while !unsent.isEmpty, socket.wait(writing: true, until: deadline) {
            switch socket.send(unsent) {
            case .moved(let rest): unsent = rest
            case .blocked: continue
            case .ended, .failed: return
            }
        }
    }

    /// Returns the whole HTTP response, or `nil` if the request is incomplete.
    package func response(to request: [UInt8]) -> String? {
        guard request.count <= ReportLimits.requestBytesMax else {
            return refusal("431 Request Header Fields Too Large", "The request is too long.")
        }
        let text = String(decoding: request, as: UTF8.self)
        guard text.contains("\r\n\r\n") else { return nil }
        let lines = text.split(whereSeparator: \.isNewline)
        let words = lines.first?.split(separator: " ") ?? []
        guard words.count == 3, words[0] == "GET" || words[0] == "HEAD" else {
            return refusal("400 Bad Request", "Only GET and HEAD are supported.")
        }
        // Checking the host keeps other sites from reading the reports by DNS rebinding.
        let host = lines.map { $0.lowercased().split { $0 == ":" || $0 == " " } }.first { $0.first == "host" }
        guard let name = host?.dropFirst().first, name == "127.0.0.1" || name == "localhost" else {
            return refusal("403 Forbidden", "Use the host 127.0.0.1 or localhost.")
        }
        do {
            guard let html = try page(at: String(words[1].prefix { $0 != "?" })) else {
                return refusal("404 Not Found", "There is no such report. The index is at /.")
            }
            return head("200 OK", type: "text/html", of: html) + (words[0] == "HEAD" ? "" : html)
        } catch {
            return refusal("500 Internal Server Error", "\(error)".printable)
        }
    }

    /// The path is only compared with the links of the index. It never reaches the file system.
    private func page(at path: String) throws -> String? {
        let index = IndexPage(directory: directory)
        if path == "/" || path == "/index.html" { return index.html }
        return try index.runs.first { "/\($0.link)" == path }.map { try RunPage(directory: $0.directory).html }
    }

    private func refusal(_ status: String, _ reason: String) -> String {
        head(status, type: "text/plain", of: "\(reason)\n") + "\(reason)\n"
    }

    private func head(_ status: String, type: String, of body: String) -> String {
        "HTTP/1.1 \(status)\r\nContent-Type: \(type); charset=utf-8\r\nContent-Length: \(body.utf8.count)\r\n"
            + "Cache-Control: no-store\r\nConnection: close\r\n\r\n"
    }
}

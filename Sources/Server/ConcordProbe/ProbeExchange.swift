package import ConcordBytes
internal import ConcordHTTP2
internal import ConcordLinux
package import ConcordModel
internal import ConcordText

/// The request of an HTTP or gRPC probe and the reading of its answer, without I/O.
package struct ProbeExchange {
    private enum Answer {
        case http(HTTPAnswer)
        case grpc(HTTP2Session, HealthAnswer)
    }

    /// The bytes to send.
    package var output = ByteQueue()
    /// How many more bytes the target may send.
    package private(set) var remainingBytes = HealthLimits.answerBytesMax
    private var answer: Answer

    static let endless = ProbeResult.failed("the answer is longer than \(HealthLimits.answerBytesMax / 1024) KiB")
    private static let userAgent = "concord-health-check"

    /// Returns `nil` for a TCP probe, if memory is short, or if a text would break out of its line of the request.
    package init?(_ probe: Probe) {
        switch probe.kind {
        case .tcp: return nil
        case .http(let method, let target, let headers, let body):
            // Servers answer 411 to these methods without a length.
            let length = body.isEmpty && !["POST", "PUT", "PATCH"].contains(method) ? nil : body.utf8.count
            let all = headers + (length.map { [Probe.Header(name: "Content-Length", value: "\($0)")] } ?? [])
            guard let head = ProbeExchange.head(probe, method: method, target, all) else { return nil }
            output.storage = head + body.utf8
            answer = .http(HTTPAnswer())
        case .grpc(let service):
            let authority = HostAndPort(host: probe.host, port: probe.port).description
            let headers = [
                (":method", "POST"), (":scheme", probe.tls == nil ? "http" : "https"),
                (":path", "/grpc.health.v1.Health/Check"), (":authority", probe.tls?.serverName ?? authority),
                ("content-type", "application/grpc"), ("te", "trailers"), ("user-agent", ProbeExchange.userAgent),
            ]
            guard let session = HTTP2Session(clientWithHeaderBytesMax: HealthLimits.answerBytesMax),
                session.request(headers: headers, body: HealthAnswer.request(service: service)) != nil
            else { return nil }
            session.send(into: &output)
            answer = .grpc(session, HealthAnswer())
        }
    }

    private static func head(_ probe: Probe, method: String, _ target: String, _ headers: [Probe.Header]) -> [UInt8]? {
        var bytes: [UInt8] = []
        bytes.reserveCapacity(256)
        var linesCount = 0
        func add(_ text: String) { bytes.append(contentsOf: text.utf8) }
        func endLine() {
            bytes.append(0x0D)
            bytes.append(0x0A)
            linesCount += 1
        }
        func lacks(_ name: String) -> Bool { !headers.contains { $0.name.lowercased() == name } }
        add(method)
        add(" ")
        add(target)
        add(" HTTP/1.1")
        endLine()
        if lacks("host") {
            add("Host: ")
            add(probe.host.utf8.contains(UInt8(ascii: ":")) ? "[\(probe.host)]" : probe.host)
            if probe.port != (probe.tls == nil ? 80 : 443) {
                add(":")
                add(String(probe.port))
            }
            endLine()
        }
        if lacks("user-agent") {
            add("User-Agent: ")
            add(userAgent)
            endLine()
        }
        if lacks("connection") {
            add("Connection: close")
            endLine()
        }
        for header in headers {
            add("\(header.name): \(header.value)")
            endLine()
        }
        endLine()
        // The ends of the lines must be the only control characters besides tabs.
        return bytes.count { $0 < 0x20 && $0 != 0x09 } == 2 * linesCount ? bytes : nil
    }

    /// Reads the next bytes from the target. Returns the result once it is known; do not call it again after that.
    package mutating func receive(_ received: [UInt8]) -> ProbeResult? {
        let bytes = received.count <= remainingBytes ? received : Array(received[..<remainingBytes])
        skip(bytes.count)
        var result: ProbeResult?
        switch answer {
        case .http(var http):
            result = http.read(bytes)
            answer = .http(http)
        case .grpc(let session, var health):
            session.receive(bytes)
            session.send(into: &output)
            for (_, event) in session.takeEvents() where result == nil { result = health.read(event) }
            if result == nil, session.isFinished { result = .failed("the target gave no gRPC answer over HTTP/2") }
            answer = .grpc(session, health)
        }
        return result ?? (remainingBytes == 0 ? ProbeExchange.endless : nil)
    }

    /// Where an HTTP answer redirects to.
    package var location: Probe.Location? {
        guard case .http(let http) = answer, let reference = http.location else { return nil }
        return Probe.Location(reference: reference, repeatsRequest: http.status == 307 || http.status == 308)
    }

    /// Counts bytes that arrive after the result.
    mutating func skip(_ count: Int) { remainingBytes -= min(count, remainingBytes) }

    /// The result if the target closes the connection now.
    package var resultAtEnd: ProbeResult {
        if case .http(let http) = answer, let result = http.result { return result }
        return .failed("the connection was closed without an answer")
    }
}

extension ProbeResult {
    static func failed(_ reason: String) -> ProbeResult { .unanswered(.failing, reason: reason) }
    static func unreachable(_ reason: String) -> ProbeResult { .unanswered(.unreachable, reason: reason) }
}

/// Finds the final status of an HTTP/1 response, and the end of its head.
///
/// `HTTPResponseParser` would keep the headers, and refuse heads that matter only to a reader of the body. Health
/// endpoints are often small scripts that end their lines with a bare line feed.
private struct HTTPAnswer {
    /// The status of the head that is being read.
    private(set) var status: Int?
    /// The bytes so far of the current line, without carriage returns.
    private var column = 0
    /// The digits so far of the status, and whether the line still begins like `HTTP/1.1 200 `.
    private var digits = 0
    private var isStatusLine = true
    /// The current line, if it is a header of a redirect.
    private var line: [UInt8] = []
    private(set) var location: String?
    private static let protocolName = Array("HTTP/1.".utf8)

    var result: ProbeResult? {
        guard let status, status >= 200 || status == 101 else { return nil }
        if isRedirect, location == nil {
            return .answered(.failing, reason: "HTTP status \(status) without a Location")
        }
        let verdict: CheckStatus = (200..<400).contains(status) ? .passing : status == 429 ? .warning : .failing
        return .answered(verdict, reason: "HTTP status \(status)")
    }

    private var isRedirect: Bool { [301, 302, 303, 307, 308].contains(status) }

    mutating func read(_ bytes: [UInt8]) -> ProbeResult? {
        let notHTTP = ProbeResult.failed("the answer is not HTTP")
        for byte in bytes where byte != 0x0D {
            guard byte == 0x0A else {
                if status == nil { readStatusLine(byte) } else if isRedirect { line.append(byte) }
                column += 1
                if column == 7, !isStatusLine { return notHTTP }
                continue
            }
            if status == nil {
                guard isStatusLine, column >= 12, digits >= 100 else { return notHTTP }
                status = digits
            } else if column == 0 {
                if let result { return result }
                (status, digits) = (nil, 0)
            } else if line.starts(with: "location:".utf8, by: { $0.asciiLowercased == $1 }) {
                location = location ?? HTTPAnswer.reference(line.dropFirst(9))
            }
            line = []
            column = 0
        }
        return nil
    }

    /// Servers send spaces and UTF-8 as they are, and browsers encode them (RFC 3987 §3.1).
    private static func reference(_ value: ArraySlice<UInt8>) -> String? {
        guard let first = value.firstIndex(where: { $0 > 0x20 }), let last = value.lastIndex(where: { $0 > 0x20 })
        else { return nil }
        return value[first...last].map { byte in
            (0x21...0x7E).contains(byte)
                ? String(Unicode.Scalar(byte)) : (byte < 16 ? "%0" : "%") + String(byte, radix: 16, uppercase: true)
        }.joined()
    }

    private mutating func readStatusLine(_ byte: UInt8) {
        switch column {
        case 0..<7: if byte != HTTPAnswer.protocolName[column] { isStatusLine = false }
        case 8, 12: if byte != 0x20 { isStatusLine = false }
        case 9..<12: if byte.isASCIIDigit { digits = digits * 10 + Int(byte - 0x30) } else { isStatusLine = false }
        default: break
        }
    }
}

/// Reads the response to `grpc.health.v1.Health/Check`.
private struct HealthAnswer {
    private var httpStatus: UInt16?
    private var grpcStatus: UInt8?
    private var body: [UInt8] = []

    /// Encodes a `HealthCheckRequest`, whose field 1 is the service, behind gRPC's flag and length.
    static func request(service: String) -> [UInt8] {
        var message: [UInt8] = [0x0A]
        var length = service.utf8.count
        while length >= 0x80 {
            message.append(UInt8(length & 0x7F) | 0x80)
            length >>= 7
        }
        message = service.isEmpty ? [] : message + [UInt8(length)] + service.utf8
        return [0] + [24, 16, 8, 0].map { UInt8(truncatingIfNeeded: message.count >> $0) } + message
    }

    mutating func read(_ event: HTTP2Event) -> ProbeResult? {
        switch event {
        case .header(let name, let value):
            if name[...].equals(":status") { httpStatus = UInt16(String(decoding: value, as: UTF8.self)) }
            if name[...].equals("grpc-status") { grpcStatus = UInt8(String(decoding: value, as: UTF8.self)) }
        case .data(let bytes): body += bytes
        case .end: return fault.map { .answered(.failing, reason: $0) } ?? .answered(.passing, reason: "gRPC SERVING")
        case .closed: return .failed("the gRPC call was reset")
        }
        return nil
    }

    private var fault: String? {
        guard httpStatus == 200 else { return "HTTP status \(httpStatus ?? 0) instead of a gRPC answer" }
        switch grpcStatus {
        case nil: return "the answer has no gRPC status"
        case 0: break
        case 5: return "gRPC status 5: the target does not know the service"
        case 12: return "gRPC status 12: the target has no health service"
        case let code?: return "gRPC status \(code)"
        }
        switch servingStatus {
        case nil: return "the gRPC message is missing or malformed"
        case 1: return nil
        case 2: return "gRPC NOT_SERVING"
        case 3: return "gRPC SERVICE_UNKNOWN"
        default: return "gRPC UNKNOWN"
        }
    }

    /// Field 1 of the only message, which is 0 if it is absent. Other fields are skipped.
    private var servingStatus: UInt64? {
        guard body.count >= 5, body[0] == 0, body[1..<5].reduce(0, { $0 << 8 | Int($1) }) == body.count - 5 else {
            return nil
        }
        var rest = body[5...]
        func varint() -> UInt64? {
            var value: UInt64 = 0
            for shift in stride(from: 0, to: 64, by: 7) {
                guard let byte = rest.popFirst() else { return nil }
                value |= UInt64(byte & 0x7F) << shift
                if byte < 0x80 { return value }
            }
            return nil
        }
        var status: UInt64 = 0
        while !rest.isEmpty {
            guard let tag = varint() else { return nil }
            var skipped: UInt64?
            switch tag & 7 {
            case 0:
                guard let value = varint() else { return nil }
                if tag >> 3 == 1 { status = value }
                skipped = 0
            case 1: skipped = 8
            case 2: skipped = varint()
            case 5: skipped = 4
            default: break
            }
            guard let skipped, skipped <= rest.count else { return nil }
            rest = rest.dropFirst(Int(skipped))
        }
        return status
    }
}

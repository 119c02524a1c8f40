internal import ConcordBytes
internal import ConcordHTTP
internal import ConcordLinux

/// What metrics, the slow-request log and admission control keep about a connection's current request.
struct RequestRecord {
    var route = Metrics.otherRoute
    var method = HTTPMethod.other
    var path: ArraySlice<UInt8>?
    var bytes = 0
    /// When the request was complete; `nil` if its duration says nothing about the member's speed.
    var startNanoseconds: UInt64?
    var queuedMilliseconds: UInt64 = 0
}

struct SlowRequestLog {
    let log: Logger
    let thresholdMilliseconds: UInt64
    /// Allows one line per route and second, because under overload every request is slow.
    var throttle = LogThrottle(intervalMilliseconds: 1000)
}

extension ClientConnections {
    /// Ends the current request, whose response begins at `offset` in the connection's output.
    func recordResponse(on connection: ClientConnection, at offset: Int) {
        defer { connection.request = RequestRecord() }
        // Taking the status from "HTTP/1.1 200" covers every writer of responses.
        guard connection.output.count >= offset + 12 else { return }
        var status = 0
        for position in offset + 9..<offset + 12 { status = status * 10 + Int(connection.output[position] & 0x0F) }
        let route = connection.request.route
        metrics.routes[route].count(status: status)
        guard let start = connection.request.startNanoseconds else { return }
        let end = SystemClock.monotonicNanoseconds()
        metrics.routes[route].durations.record(nanoseconds: end - start)
        let milliseconds = (end - start) / 1_000_000
        guard milliseconds >= slowRequests?.thresholdMilliseconds ?? .max else { return }
        metrics.slowRequests += 1
        guard let repeated = slowRequests?.throttle.admit("\(route)", now: end / 1_000_000), let log = slowRequests?.log
        else { return }
        log.warning(
            "slow_request",
            [
                ("method", "\(connection.request.method.name)"),
                ("path", .text(String(decoding: connection.request.path ?? [], as: UTF8.self))),
                ("status", .number(UInt64(status))), ("milliseconds", .number(milliseconds)),
                ("queued_ms", .number(connection.request.queuedMilliseconds)),
                ("client", .text(connection.host?.description ?? "")), ("repeated", .number(repeated)),
            ])
    }
}

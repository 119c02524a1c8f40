/// What the metrics and the slow-request log keep about a request until it is answered.
package struct Call: Sendable {
    package var route: Int
    /// When the request was complete; `nil` if its duration says nothing about the member's speed.
    package var startNanoseconds: UInt64?
    package var queuedMilliseconds: UInt64 = 0

    package init(route: Int, startNanoseconds: UInt64? = nil) {
        self.route = route
        self.startNanoseconds = startNanoseconds
    }
}

/// The responses of one front end, by route and result.
package final class RequestMetrics {
    fileprivate struct Route {
        /// Grows only when the route has a result for the first time.
        var responses: [(result: Int, count: UInt64)] = []
        var durations = DurationHistogram()
        /// The log gets one line per route and second, because under overload every request is slow.
        var nextSlowLineAt: UInt64 = 0
        var unloggedCount: UInt64 = 0
    }

    fileprivate var routes: [Route]

    package init(routesCount: Int) { routes = (0..<routesCount).map { _ in Route() } }

    fileprivate func count(_ result: Int, route: Int) {
        guard let known = routes[route].responses.firstIndex(where: { $0.result == result }) else {
            return routes[route].responses.append((result, 1))
        }
        routes[route].responses[known].count += 1
    }

    /// Adds the samples of the counter that was last begun.
    package func writeCounts(to page: inout MetricsText, labels: (_ route: Int, _ result: Int) -> MetricsText.Labels) {
        for (number, route) in routes.enumerated() {
            for (result, count) in route.responses { page.sample(count, labels(number, result)) }
        }
    }

    /// Adds the samples of the histogram that was last begun.
    package func writeDurations(to page: inout MetricsText, labels: (_ route: Int) -> MetricsText.Labels) {
        for (number, route) in routes.enumerated() where route.durations.count > 0 {
            page.sample(route.durations, labels(number))
        }
    }
}

/// The counters that all front ends share.
package struct GatewayMetrics {
    /// The duration from which a request counts as slow.
    package var slowMilliseconds = UInt64.max
    var slowRequests: UInt64 = 0
    var slowReadersDropped: UInt64 = 0
    var copiesRevoked: UInt64 = 0
    private var refusals = [UInt64](repeating: 0, count: OverloadReason.allCases.count)

    /// Counts a request that was refused, or put off in a protocol that has no refusal.
    package mutating func countRefusal(_ reason: OverloadReason) { refusals[reason.rawValue] += 1 }

    package func write(to page: inout MetricsText) {
        page.add(.counter, "concord_slow_requests_total", slowRequests, "Requests slower than --slow-request.")
        page.begin(.counter, "concord_overload_refusals_total", "Requests refused or put off by admission control.")
        for (reason, count) in zip(OverloadReason.allCases, refusals) { page.sample(count, [("reason", reason.label)]) }
        page.add(
            .counter, "concord_slow_readers_dropped_total", slowReadersDropped,
            "Connections closed to free the memory of unread responses.")
        page.add(
            .counter, "concord_copies_revoked_total", copiesRevoked,
            "Copies of the state that were taken from slow listings, backups and reads.")
    }
}

extension Gateway {
    /// Records that a request has been answered.
    /// - Parameter describe: is called only if the request gets a line in the log.
    package func finish(
        _ call: Call, result: Int, in requests: RequestMetrics, on channel: Channel, describe: () -> SlowRequest
    ) {
        requests.count(result, route: call.route)
        guard let start = call.startNanoseconds else { return }
        let nanoseconds = environment.nanoseconds() - start
        requests.routes[call.route].durations.record(nanoseconds: nanoseconds)
        guard nanoseconds / 1_000_000 >= metrics.slowMilliseconds else { return }
        metrics.slowRequests += 1
        guard now >= requests.routes[call.route].nextSlowLineAt else {
            return requests.routes[call.route].unloggedCount += 1
        }
        var request = describe()
        request.address = channel.origin.address
        request.milliseconds = nanoseconds / 1_000_000
        request.queuedMilliseconds = call.queuedMilliseconds
        request.repeatedCount = requests.routes[call.route].unloggedCount
        notices.append(.slowRequest(request))
        requests.routes[call.route].nextSlowLineAt = now + OverloadLimits.slowLineMilliseconds
        requests.routes[call.route].unloggedCount = 0
    }
}

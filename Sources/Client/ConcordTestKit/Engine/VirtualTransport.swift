import ConcordClient
import Synchronization

/// Carries the requests of one process over the virtual network.
struct VirtualTransport: ConcordTransport {
    let engine: Engine
    let host: Int

    var streamsReplies: Bool { true }

    func send(
        _ request: TransportRequest, to endpoint: ConcordEndpoint, timeout: Duration
    ) async throws(TransportFailure) -> TransportReply {
        try await exchange(request, endpoint, timeout, take: nil)
    }

    func download(
        _ request: TransportRequest, to endpoint: ConcordEndpoint, patience: Duration,
        _ take: @escaping @Sendable (DownloadPart) -> Bool
    ) async throws(TransportFailure) -> TransportReply {
        try await exchange(request, endpoint, patience, take: take)
    }

    func close() {
        engine.world.withLock { $0.closeClient(host) }
    }

    private func exchange(
        _ request: TransportRequest, _ endpoint: ConcordEndpoint, _ timeout: Duration,
        take: (@Sendable (DownloadPart) -> Bool)?
    ) async throws(TransportFailure) -> TransportReply {
        guard !Task.isCancelled else { throw .cancelled }
        if let refusal = engine.world.withLock({ $0.clients[host].flatMap { $0.isClosed ? nil : $0.refusal } }) {
            engine.note("\(request.method) \(request.target) is refused with \(refusal.status)", on: host)
            await engine.sleep(TestKitLimits.refusalTime, on: host)
            return refusal
        }
        let (signals, continuation) = AsyncStream.makeStream(of: Exchange.Signal.self)
        let number = try engine.world.withLock { world throws(TransportFailure) in
            guard let member = world.endpoints.first(where: { $0.host.name == endpoint.host }) else {
                throw .notSent("the virtual cluster has no member \(endpoint.host)")
            }
            guard let exchange = world.open(from: host, to: member, isStreamed: take != nil, continuation) else {
                throw .closed
            }
            exchange.start(request, timeout: timeout)
            return exchange.number
        }
        defer { engine.world.withLock { $0.release(number) } }
        for await signal in signals {
            switch signal {
            case .part(let part): if take?(part) == false { throw .cancelled }
            case .end(let result): return try result.get()
            }
        }
        throw .cancelled
    }
}

import ConcordClient
package import ConcordCommandLine
package import ConcordHarness
import Foundation
import Synchronization

/// Carries the requests of `run --endpoints` over the library's transport, which has TLS and never retries.
package enum RemoteConnections {
    package static func connect(to urls: [EndpointURL], caFile: String?) throws -> RemoteCluster.Send {
        let endpoints = try urls.map { url in
            guard let endpoint = ConcordEndpoint("\(url)") else { throw RunError("'\(url)' is not an endpoint") }
            return endpoint
        }
        // Each of at most 200 clients has one request under way.
        let transport = try SocketTransport(connectionsPerEndpoint: 256, tls: TLSOptions(caFile: caFile))
        return { request, member, limit in
            let result = Mutex(Reply.unanswered("no answer"))
            let done = DispatchSemaphore(value: 0)
            Task.detached {
                let reply = await send(request, to: endpoints[member], over: transport, within: limit)
                result.withLock { $0 = reply }
                done.signal()
            }
            done.wait()
            return result.withLock { $0 }
        }
    }

    private static func send(
        _ request: HTTPClient.Request, to endpoint: ConcordEndpoint, over transport: SocketTransport,
        within limit: Duration
    ) async -> Reply {
        let request = TransportRequest(
            method: request.method, target: request.target, headers: request.headers, body: request.body)
        do throws(TransportFailure) {
            let reply = try await transport.send(request, to: endpoint, timeout: limit)
            let headers = Dictionary(reply.headers.map { ($0.name.lowercased(), $0.value) }) { $1 }
            return .answered(Answer(status: reply.status, headers: headers, body: reply.body))
        } catch .notSent(let reason) {
            return .unsent(reason)
        } catch {
            return .unanswered(error.localizedDescription)
        }
    }
}

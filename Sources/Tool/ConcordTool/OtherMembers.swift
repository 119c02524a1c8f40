import ConcordClient
import Synchronization

/// Keeps a command that only knows this machine's member supplied with the others, so that it outlives that member.
///
/// Endpoints that a user has named are left alone, because they may be a proxy that must not be bypassed.
final class OtherMembers: Sendable {
    private struct State {
        var candidates: [ConcordEndpoint]
        /// False once the token has turned out to lack `cluster:read`, so that the audit log does not fill with denials.
        var mayList = true
    }

    private let client: ConcordClient
    /// Sends no token.
    private let network: any ConcordTransport
    private let state: Mutex<State>

    /// - Parameter configured: the members in this machine's configuration, which serve until the cluster names its own.
    init(of client: ConcordClient, configured: [ConcordEndpoint], network: any ConcordTransport) {
        self.client = client
        self.network = network
        state = Mutex(State(candidates: configured))
        client.otherMembers = configured
    }

    /// Follows the membership until the task is cancelled.
    func follow() async {
        repeat {
            await refresh()
        } while (try? await Task.sleep(for: .milliseconds(ToolLimits.memberRefreshMilliseconds))) != nil
    }

    /// Like one round of `follow`, but gives up after a moment.
    func refreshBriefly() async {
        await withTaskGroup(of: Void.self) { group in
            group.addTask { await self.refresh() }
            group.addTask { try? await Task.sleep(for: .milliseconds(ToolLimits.memberLookupMilliseconds)) }
            await group.next()
            group.cancelAll()
        }
    }

    private func refresh() async {
        if state.withLock({ $0.mayList }) { await list() }
        guard let cluster = client.clusterID else { return }
        await withTaskGroup(of: Void.self) { group in
            for candidate in state.withLock({ $0.candidates }) where !client.endpoints.contains(candidate) {
                group.addTask { await self.check(candidate, belongsTo: cluster) }
            }
        }
    }

    private func list() async {
        do throws(ConcordError) {
            let listed = try await client.cluster().members.compactMap { member in
                member.clientURL.flatMap { ConcordEndpoint($0) }?.secured(like: client.endpoints)
            }
            state.withLock { state in
                state.candidates = listed
                client.otherMembers = client.otherMembers.filter(listed.contains)
            }
        } catch {
            if error.status == 403 { state.withLock { $0.mayList = false } }
        }
    }

    /// From this machine, an advertised address may lead nowhere or to another cluster. A member that has been
    /// accepted stays while it is silent.
    private func check(_ candidate: ConcordEndpoint, belongsTo cluster: String) async {
        let request = TransportRequest(method: "GET", target: "/livez")
        let timeout = Duration.milliseconds(ToolLimits.memberRefreshMilliseconds)
        guard let reply = try? await network.send(request, to: candidate, timeout: timeout) else { return }
        state.withLock { _ in
            if reply.status != 200 || reply.cluster != cluster {
                client.otherMembers.removeAll { $0 == candidate }
            } else if !client.otherMembers.contains(candidate) {
                client.otherMembers.append(candidate)
            }
        }
    }
}

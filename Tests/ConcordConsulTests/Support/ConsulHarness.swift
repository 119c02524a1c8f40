import ConcordConsul
import ConcordScripted
import ConcordSimulator

/// A cluster whose members serve Consul's API.
final class ConsulHarness: ServedCluster {
    init(_ settings: ConsulSettings = ConsulSettings()) {
        super.init { $0.serveConsul(settings) }
    }
}

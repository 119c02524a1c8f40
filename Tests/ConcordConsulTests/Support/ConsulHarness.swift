import ConcordConsul
import ConcordScripted
import ConcordSimulator

/// A cluster whose members serve Consul's API.
final class ConsulHarness: ServedCluster {
    init(_ settings: ConsulSettings = ConsulSettings(), level: UInt16 = 4) {
        super.init(level: level) { $0.serveConsul(settings) }
    }
}

import ConcordAPI
import ConcordConsul
import ConcordModel
import ConcordScripted
import ConcordSimulator

/// A cluster whose members serve Consul's API.
final class ConsulHarness: ServedCluster {
    /// - Parameter probing: by default, an allow-list that covers none of the tests' services.
    init(
        _ settings: ConsulSettings = ConsulSettings(), probing: String = "192.0.2.1:1",
        level: UInt16 = ModelLimits.featureLevel
    ) {
        var settings = settings
        settings.probeAllowList = (try? ProbeAllowList(parsing: probing)) ?? .none
        super.init(level: level) { [settings] in $0.serveConsul(settings) }
    }
}

import ConcordAPI
import ConcordBytes
package import ConcordConsul
package import ConcordEndpoints
package import ConcordEtcd
package import ConcordGateway
import ConcordReference
package import ConcordScripted
package import ConcordZooKeeper

// Gives a port the front ends of one protocol, for scenarios and tests.

extension MemoryPort {
    /// Serves the HTTP API, and etcd's protocol on the same connections.
    package func serveEtcd(budgets: EtcdBudgets = EtcdBudgets()) {
        let etcd = EtcdFrontEnd(settings: .simulated(budgets), gateway)
        serveHTTP().guest = HTTPGuest(
            etcd, largeBodyPaths: EtcdFrontEnd.largeBodyPaths, claims: EtcdFrontEnd.claims, caller: etcd.caller,
            serve: etcd.serve)
        add(etcd)
    }

    /// Serves Consul's API instead of Concord's.
    package func serveConsul(_ settings: ConsulSettings) {
        let consul = ConsulFrontEnd(settings: settings, gateway)
        serveHTTP(for: consul)
        add(consul)
    }

    /// Serves the HTTP API, and ZooKeeper's protocol on other connections.
    package func serveZooKeeper(_ settings: ZooKeeperSettings) {
        serveHTTP()
        add(ZooKeeperFrontEnd(settings: settings, gateway))
    }

    @discardableResult private func serveHTTP(for service: (any HTTPService)? = nil) -> HTTPFrontEnd {
        let http = HTTPFrontEnd(Endpoints(settings: .simulated), gateway, service: service)
        http.renderMetrics = { [unowned self] in Array(metrics.utf8) }
        add(http)
        return http
    }

    package func connect(toZooKeeper: Bool, from origin: Channel.Origin) -> Channel {
        connect(to: toZooKeeper ? frontEnds.first { $0 is ZooKeeperFrontEnd } : nil, from: origin)
    }
}

extension EtcdSettings {
    static func simulated(_ budgets: EtcdBudgets) -> EtcdSettings {
        var settings = EtcdSettings { password, salt, _ in SHA256.digest((salt + password)[...]) }
        settings.progressMilliseconds = 200
        settings.budgets = budgets
        return settings
    }
}

extension EndpointSettings {
    package static var simulated: EndpointSettings {
        var settings = EndpointSettings(version: "simulated", build: "simulated")
        settings.probeAllowList = (try? ProbeAllowList(parsing: "10.1.0.0/16")) ?? .none
        settings.allowedHosts = APIHistory.allowedHosts
        settings.allowedOrigins = [PageOrigin(APIHistory.allowedOrigin)].compactMap(\.self)
        settings.openAPI = APIHistory.openAPI
        return settings
    }
}

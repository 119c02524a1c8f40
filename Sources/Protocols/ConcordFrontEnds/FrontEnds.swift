package import ConcordConsul
package import ConcordEndpoints
package import ConcordEtcd
package import ConcordGateway
package import ConcordZooKeeper

/// The front ends of a member's stream protocols, wired to each other. The server and the simulator both use them.
package struct FrontEnds {
    package struct Settings {
        package var servesEtcd = false
        package var servesZooKeeper = false
        package var servesConsul = false
        fileprivate let etcd: EtcdSettings
        fileprivate let zooKeeper: ZooKeeperSettings
        fileprivate let consul: ConsulSettings

        package init(etcd: EtcdSettings, zooKeeper: ZooKeeperSettings, consul: ConsulSettings) {
            self.etcd = etcd
            self.zooKeeper = zooKeeper
            self.consul = consul
        }
    }

    /// etcd's clients share this port, because some of them replace their endpoints by the members' URLs.
    package let http: HTTPFrontEnd
    package let zooKeeper: ZooKeeperFrontEnd
    /// Keeps the connections of Consul's clients.
    package let consul: HTTPFrontEnd
    package let etcd: EtcdFrontEnd
    /// A front end that is not served still has its metrics.
    package let all: [any FrontEnd]
    /// Those that the owner must add to the gateway.
    package private(set) var served: [any FrontEnd]

    package init(_ endpoints: Endpoints, _ settings: Settings, _ gateway: Gateway) {
        var own = endpoints.settings
        own.datacenter = settings.consul.datacenter
        own.ownHost = settings.consul.ownHost
        http = HTTPFrontEnd(Endpoints(settings: own), gateway)
        etcd = EtcdFrontEnd(settings: settings.etcd, gateway)
        zooKeeper = ZooKeeperFrontEnd(settings: settings.zooKeeper, gateway)
        let catalog = ConsulFrontEnd(settings: settings.consul, gateway)
        consul = HTTPFrontEnd(endpoints, gateway, service: catalog)
        all = [http, etcd, zooKeeper, consul, catalog]
        served = [http]
        if settings.servesEtcd {
            http.guest = HTTPGuest(
                etcd, largeBodyPaths: EtcdFrontEnd.largeBodyPaths, claims: EtcdFrontEnd.claims, caller: etcd.caller,
                serve: etcd.serve)
            served.append(etcd)
        }
        if settings.servesZooKeeper { served.append(zooKeeper) }
        if settings.servesConsul { served.append(consul) }
        // Agents use Consul's routes on the client port.
        http.serviceOfAgents = catalog
        served.append(catalog)
    }
}

internal import ConcordCommandLine
internal import ConcordConsul
internal import ConcordDNS
internal import ConcordDrivers
internal import ConcordEndpoints
internal import ConcordEtcd
internal import ConcordFrontEnds
internal import ConcordGateway
internal import ConcordLinux
internal import ConcordText
internal import ConcordZooKeeper

/// Everything between the clients' sockets and the replica.
final class Ingress {
    let gateway: Gateway
    private(set) var ports: [any Port] = []
    let http: HTTPFrontEnd
    /// `nil` without `--etcd`.
    let servedEtcd: EtcdFrontEnd?
    let auditLog: AuditLog?
    /// A front end without a port gets no turns, but still has its metrics.
    private(set) var frontEnds: [any FrontEnd] = []
    /// `nil` without a keytab.
    private(set) var kerberosWorker: WorkerThread?
    /// Reads the keys of login rules.
    let networkWorker: WorkerThread
    private var adminListener: Listener?
    private var descriptorsAtStart = 0
    /// The numbers of the TCP ports.
    private(set) var portNumbers: [UInt16] = []

    /// - Parameter listener: that of the client port, whose number the member needs before anything else.
    init(
        _ configuration: ServerConfiguration, _ gateway: Gateway, endpoints: Endpoints, on listener: Listener,
        peerAddress: String, tls: ServerTLS.Port?, log: Logger
    ) throws(StartFailure) {
        self.gateway = gateway
        networkWorker = try Server.system { () throws(SystemError) in
            try WorkerThread(name: "issuers", isUrgent: false, waking: listener.poller.wakeup)
        }
        portNumbers = [listener.port]
        let all = FrontEnds(endpoints, Ingress.settings(configuration, endpoints, peerAddress: peerAddress), gateway)
        http = all.http
        servedEtcd = configuration.servesEtcd ? all.etcd : nil
        frontEnds = all.all
        all.served.forEach(gateway.add)
        auditLog = try Server.openAuditLog(configuration.access, log: log)
        gateway.isAuditing = auditLog != nil
        gateway.metrics.slowMilliseconds = configuration.slowRequestMilliseconds
        let threads = try Server.system { () throws(SystemError) in try IOThreads(count: configuration.ioThreads) }

        @discardableResult
        func serve(_ name: String, _ frontEnd: any FrontEnd, on listener: Listener, connectionsMax: Int) -> StreamPort {
            let limits = StreamPort.Limits(
                connectionsMax: connectionsMax, connectionsPerAddress: configuration.connectionsPerAddress)
            let port = StreamPort(name, frontEnd, on: listener, limits: limits, gateway, log: log)
            port.tls = listener.isLocal ? nil : tls
            port.threads = threads
            ports.append(port)
            return port
        }

        let clientPort = serve("http", http, on: listener, connectionsMax: ConnectionLimits.connectionsMax)
        clientPort.acceptsHTTP2 = configuration.servesEtcd
        let multiplexPort = MultiplexPort(http, on: clientPort)
        ports.append(multiplexPort)
        http.upgrade = multiplexPort.upgrade
        try addDNS(configuration, beside: listener, log: log)

        let zooKeeper = all.zooKeeper
        zooKeeper.descriptors = { [weak self] in (self?.descriptorsCount ?? 0, ProcessEnvironment.descriptorLimit) }
        if let address = configuration.zooKeeper?.address {
            let (opened, text) = try listen(address, flag: "--zookeeper-listen", beside: listener)
            zooKeeper.settings.port = opened.port
            serve("zookeeper", zooKeeper, on: opened, connectionsMax: ZooKeeperLimits.connectionsMax)
            log.info("zookeeper_listening", [("address", .text(text))])
        }
        if zooKeeper.settings.kerberos != nil {
            let worker = try Server.system { () throws(SystemError) in
                try WorkerThread(name: "kerberos", isUrgent: false, waking: listener.poller.wakeup)
            }
            kerberosWorker = worker
            zooKeeper.runKerberosStep = { worker.add([$0]) }
        }
        if let address = configuration.zooKeeper?.plainAddress {
            let (opened, text) = try listen(address, flag: "--zookeeper-plain-listen", beside: listener)
            if configuration.zooKeeper?.address == nil { zooKeeper.settings.port = opened.port }
            serve("zookeeper-plain", zooKeeper, on: opened, connectionsMax: ZooKeeperLimits.connectionsMax).tls = nil
            log.info("zookeeper_plain_listening", [("address", .text(text))])
        }

        if let address = configuration.consulListen {
            let (opened, text) = try listen(address, flag: "--consul-listen", beside: listener)
            serve("consul", all.consul, on: opened, connectionsMax: ConnectionLimits.connectionsMax)
            log.info("consul_listening", [("address", .text(text))])
        }

        adminListener = try Server.openAdminSocket(configuration.access, kind: .port(ports.count), listener.poller)
        if let adminListener { serve("admin", http, on: adminListener, connectionsMax: .max) }
        descriptorsAtStart = (try? Directory("/proc/self/fd").list().count) ?? 0
    }

    /// Returns the address with the port that the kernel has chosen.
    private func listen(_ address: HostAndPort, flag: String, beside other: Listener)
        throws(StartFailure) -> (Listener, String)
    {
        let opened = try Server.listener(address, kind: .port(ports.count), flag: flag, other.poller)
        var address = address
        address.port = opened.port
        portNumbers.append(opened.port)
        return (opened, "\(address)")
    }

    private func addDNS(_ configuration: ServerConfiguration, beside other: Listener, log: Logger) throws(StartFailure)
    {
        let dns = DNSFrontEnd<DatagramSocket.ReturnPath>(
            zone: Ingress.zone(of: configuration), staleMilliseconds: configuration.dnsStaleMilliseconds, gateway)
        frontEnds.append(dns)
        guard let address = configuration.dns?.0 else { return }
        let (opened, text) = try listen(address, flag: "--dns-listen", beside: other)
        let limits = StreamPort.Limits(connectionsMax: ServerLimits.dnsConnectionsMax, evictsIdle: true)
        ports.append(StreamPort("dns", dns, on: opened, limits: limits, gateway, log: log))
        ports.append(try DNSDatagramPort(dns, beside: opened, at: address, kind: .port(ports.count)))
        gateway.add(dns)
        log.info("dns_listening", [("address", .text(text))])
    }

    private static func settings(_ configuration: ServerConfiguration, _ endpoints: Endpoints, peerAddress: String)
        -> FrontEnds.Settings
    {
        var (zooKeeper, consul) = (configuration.zooKeeper?.1 ?? ZooKeeperSettings(), configuration.consul)
        zooKeeper.build = ServerConfiguration.build
        consul.ownHost = HostAndPort(peerAddress)?.host ?? consul.ownHost
        consul.probeAllowList = endpoints.settings.probeAllowList
        var settings = FrontEnds.Settings(etcd: configuration.etcd, zooKeeper: zooKeeper, consul: consul)
        settings.servesEtcd = configuration.servesEtcd
        settings.servesZooKeeper = configuration.zooKeeper != nil
        settings.servesConsul = configuration.consulListen != nil
        return settings
    }

    private static func zone(of configuration: ServerConfiguration) -> DNSZone? {
        guard let address = configuration.dns?.0, var zone = configuration.dns?.1 else { return nil }
        let advertised = configuration.advertisedClientURL.flatMap { EndpointURL($0) }?.address.host
        let hosts = [address.host, advertised, configuration.listen.host, configuration.peerListen.host]
        zone.setServerAddress(among: hosts.compactMap { $0 })
        if configuration.consulListen != nil { zone.consulDatacenter = Array(configuration.consul.datacenter.utf8) }
        return zone
    }

    var streamPorts: [StreamPort] { ports.compactMap { $0 as? StreamPort } }

    /// Listing all descriptors would stall the event loop, so this adds the clients' to those that were open at the start.
    private var descriptorsCount: Int { streamPorts.reduce(descriptorsAtStart) { $0 + $1.count } }

    var nextDeadline: UInt64 { ports.reduce(.max) { min($0, $1.nextDeadline) } }

    func renderMetrics(with render: @escaping () -> [UInt8]) { http.renderMetrics = render }

    /// Removes the admin socket and writes out the audit log.
    func close() {
        adminListener?.close()
        auditLog?.flush(milliseconds: 400)
    }
}

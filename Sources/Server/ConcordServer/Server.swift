internal import ConcordAPI
package import ConcordDrivers
internal import ConcordEndpoints
internal import ConcordGateway
internal import ConcordLinux
internal import ConcordModel
internal import ConcordRaft
internal import ConcordReplica
internal import ConcordState
internal import ConcordStorage
internal import ConcordText

/// Starts and runs one member.
package enum Server {
    /// Runs the member's event loop on the calling thread until it shuts down or halts. Must be called before the
    /// process starts any other thread.
    package static func run(_ configuration: ServerConfiguration) -> ServerExit {
        do throws(SystemError) {
            SignalSource.ignoreBrokenPipes()
            SignalSource.ignoreFileSizeLimit()
            let signals = try StopSignals()
            let log = try Logger(minimum: configuration.minimumLogLevel)
            try signals.exitOnSignalDuringStart(log: log)
            defer { log.flush(milliseconds: 500) }
            return start(configuration, log: log, signals: signals)
        } catch {
            StandardDescriptor.error.writeAll(Array("concordd: \(error)\n".utf8))
            return .failed
        }
    }

    private static func start(
        _ configuration: ServerConfiguration, log: Logger, signals: StopSignals
    ) -> ServerExit {
        do throws(StartFailure) {
            let descriptorLimit = ProcessEnvironment.raiseDescriptorLimit()
            warnIfUnoptimized(log: log)
            checkSecrets(configuration, log: log)
            checkIgnoredSettings(configuration, log: log)
            try checkPermissions(in: configuration.dataDirectory)
            let absence = absence(of: configuration)
            let lock = try lockedDirectory(configuration.dataDirectory, log: log)
            if let mark = StopMark(in: configuration.dataDirectory) {
                return mark.report(
                    "\(mark.meaning), as its file \(mark.rawValue) says", name: configuration.name, log: log)
            }
            let components = try makeComponents(configuration, lock: lock, absence: absence, log: log)
            checkDescriptorLimit(descriptorLimit, for: components, log: log)
            return try run(components, signals: signals)
        } catch {
            log.error("start_failed", [("reason", .text(error.reason)), ("advice", .text(error.advice))])
            return error.exit
        }
    }

    /// See `StartHold`. A member writes to its directory every second, and a clock that has gone back says nothing.
    private static func absence(of configuration: ServerConfiguration) -> UInt64 {
        guard SocketAddress.literal(configuration.peerListen)?.isLoopback != true else { return 0 }
        let now = SystemClock.wallMilliseconds()
        guard let written = try? Directory(configuration.dataDirectory).lastWriteMilliseconds(), written <= now else {
            return .max
        }
        return now - written
    }

    private static func run(
        _ components: ServerLoop.Components, signals: StopSignals
    ) throws(StartFailure) -> ServerExit {
        do throws(SystemError) {
            let loop = try ServerLoop(components, signals: signals, now: SystemClock.monotonicMilliseconds())
            ServiceManager.reportReady()
            defer { recordLogEnd(components.logEnd, after: loop) }
            return try loop.run()
        } catch {
            throw StartFailure(
                exit: .failed, reason: "\(error)", advice: "the operating system denied a required resource")
        }
    }

    private static func recordLogEnd(_ recorder: LogEndRecorder, after loop: ServerLoop) {
        let shutdown = loop.member.shutdown
        let elapsed = shutdown.isUnderWay ? shutdown.elapsed(now: SystemClock.monotonicMilliseconds()) : 0
        let left = ServerLimits.stopMillisecondsMax - min(elapsed, ServerLimits.stopMillisecondsMax)
        let wait = Int32(min(left, ServerLimits.logEndWaitMilliseconds))
        guard let reason = recorder.recordAtStop(within: wait) else { return }
        let log = loop.log
        log.warning("log_end_not_recorded", [("reason", .text(reason))])
    }

    private static func checkDescriptorLimit(_ limit: Int, for components: ServerLoop.Components, log: Logger) {
        let others = ServerLimits.peerConnectionsMax + components.probes.descriptorsMax + 64
        let wanted = components.ingress.ports.reduce(others) { $0 + $1.descriptorsMax }
        if limit < wanted {
            log.warning(
                "few_open_files_allowed",
                [
                    ("limit", .number(UInt64(limit))), ("wanted", .number(UInt64(wanted))),
                    ("advice", "raise the limit of open files (ulimit -n, LimitNOFILE=) to serve more connections"),
                ])
        }
    }

    private static func warnIfUnoptimized(log: Logger) {
        #if DEBUG
            log.warning("debug_build", [("advice", .text(ServerConfiguration.debugAdvice))])
        #endif
    }

    private static func checkIgnoredSettings(_ configuration: ServerConfiguration, log: Logger) {
        for variable in configuration.unknownVariables {
            log.warning(
                "unknown_variable",
                [
                    ("name", .text(variable.name)),
                    ("advice", "it has no effect; the nearest known variable is \(variable.nearest)"),
                ])
        }
        if let problem = configuration.access.unneededJoinTokenProblem {
            log.info("join_token_ignored", [("reason", .text(problem))])
        }
        for host in configuration.allowedHosts where HostName(host) == nil {
            log.warning(
                "allowed_host_ignored",
                [
                    ("host", .text(host)),
                    ("advice", "no Host can match it; write a name in ASCII, such as example.com or *.example.com"),
                ])
        }
    }

    private static func checkSecrets(_ configuration: ServerConfiguration, log: Logger) {
        checkSecret(configuration.secret, named: "current", log: log)
        guard let previous = configuration.previousSecret else { return }
        checkSecret(previous, named: "previous", log: log)
        log.warning(
            "previous_secret_accepted",
            [("advice", "once every member has the new secret, restart without --previous-cluster-secret-file")])
    }

    private static func checkSecret(_ secret: [UInt8], named name: String, log: Logger) {
        guard let offset = SecretArtifact.firstOffset(in: secret) else { return }
        log.warning(
            "secret_has_invisible_bytes",
            [
                ("secret", .text(name)), ("reason", .text("byte \(offset + 1) of the cluster secret is invisible")),
                ("advice", "these bytes are part of the secret: give every member an exact copy of the same file"),
            ])
    }

    // MARK: Components

    private static func makeComponents(
        _ configuration: ServerConfiguration, lock: DirectoryLock, absence: UInt64, log: Logger
    ) throws(StartFailure) -> ServerLoop.Components {
        let now = SystemClock.monotonicMilliseconds()
        let poller = try system { () throws(SystemError) in try Poller() }
        let clientListener = try listener(configuration.listen, kind: .port(0), flag: "--listen", poller)
        let peerListener = try listener(configuration.peerListen, kind: .peerListener, flag: "--peer-listen", poller)
        let machine = try system { () throws(SystemError) in
            try MachineWatch(
                directory: configuration.dataDirectory, memory: configuration.memoryBytes, waking: poller.wakeup,
                log: log)
        }
        let (directory, snapshot) = try load(configuration, machine, log: log)
        let record = directory.member.record
        let addresses = Addresses(
            configuration, clientPort: clientListener.port, peerPort: peerListener.port,
            isFormed: record.clusterID != nil)
        let joins = configuration.join != nil
        let listed =
            joins ? [] : configuration.cluster ?? [ListedMember(name: record.name, peerAddress: addresses.peer)]
        try checkRestored(directory, against: configuration)
        try check(record, against: configuration, addresses: addresses, listed: listed, log: log)
        let tls = try loadTLS(configuration, name: record.name, waking: poller.wakeup, log: log)

        var start = ReplicaStart(
            directory, snapshot: snapshot, listed: listed, peerAddress: addresses.peer, clientURL: addresses.clientURL,
            build: ServerConfiguration.build, seed: SystemRandom.uint64(), now: now)
        start.joins = joins
        start.joinsAsObserver = configuration.place.isObserver
        let (member, credentials) = member(start, configuration, log: log)
        logListening(record, addresses, directory: configuration.dataDirectory, log: log)
        let ingress = try Ingress(
            configuration, member.gateway, endpoints: endpoints(configuration, addresses, tls),
            on: clientListener, peerAddress: addresses.peer, tls: tls.clients, log: log)
        let helperDisk = try openDisk(configuration.dataDirectory)
        let snapshotDisk = try openDisk(configuration.dataDirectory)
        let logEnd = try logEndRecorder(of: directory, configuration)
        return try system { () throws(SystemError) in
            let watch = try DirectoryWatch(helperDisk, waking: poller.wakeup)
            let selfCheck = try selfCheck(
                configuration, record, lock, logEnd, tls: tls, ownPorts: ingress.portNumbers + [peerListener.port])
            return ServerLoop.Components(
                poller: poller, log: log, tls: tls, logEnd: logEnd,
                storage: try StorageThread(
                    directory, lock: lock, helperDisk: helperDisk, watch: watch, check: selfCheck,
                    waking: poller.wakeup, log: log),
                snapshots: try SnapshotThread(
                    directory.snapshots, on: snapshotDisk, watch: watch, waking: poller.wakeup, log: log),
                directoryWatch: watch, vitals: VitalsKeeper(machine, selfCheck, configuration),
                faults: FaultKeeper(selfCheck, log: log),
                dataDirectory: configuration.dataDirectory,
                isExposed: configuration.isExposed && configuration.allowsUnauthenticated,
                peers: try PeerNetwork(poller: poller, credentials: credentials, log: log, seed: SystemRandom.uint64()),
                absence: absence,
                ingress: ingress, peerListener: peerListener,
                probes: MemberProbes(
                    configuration.probeAllowList, ownPorts: ingress.portNumbers + [peerListener.port],
                    waking: poller.wakeup),
                join: try joinThread(configuration, credentials.identity, tls, waking: poller.wakeup, log: log),
                isRenamedJoiner: joins && !configuration.isNameDefault && configuration.name != record.name,
                member: member)
        }
    }

    private static func selfCheck(
        _ configuration: ServerConfiguration, _ record: MemberRecord, _ lock: DirectoryLock, _ logEnd: LogEndRecorder,
        tls: ServerTLS, ownPorts: [UInt16]
    ) throws(SystemError) -> SelfCheck {
        let restart = RestartCheck(configuration, record, tls: tls, ownPorts: ownPorts)
        return try SelfCheck(lock: lock, logEnd: logEnd) { [name = record.name] in
            let inodes = (try? Directory(configuration.dataDirectory).freeInodes()) ?? .max
            return [restart.findFault(), .inodesLow(at: name, free: inodes)].compactMap { $0 }
        }
    }

    private static func member(_ start: ReplicaStart, _ configuration: ServerConfiguration, log: Logger)
        -> (Member, PeerCredentials)
    {
        var start = start
        start.ancestors = AncestralAddresses((try? TakeoverFile(in: configuration.dataDirectory))?.addresses ?? [])
        start.clusterID = configuration.clusterID
        start.snapshots = configuration.snapshots
        start.raft = configuration.raft
        start.advertisedFeatureLevel = configuration.advertisedFeatureLevel
        start.jobThreshold = ReplicaLimits.jobThreshold
        let member = Member(
            Replica(start),
            environment: .init(
                nanoseconds: SystemClock.monotonicNanoseconds, randomBytes: SystemRandom.bytes,
                compression: HTTPCompression(gzip: Zlib.gzip),
                zones: ZoneDatabase(ZoneCache().zone), residentBytes: ProcessEnvironment.residentBytes(isExact:),
                logins: .system),
            requiresTokens: configuration.requiresTokens, now: start.now)
        var credentials = PeerCredentials(
            identity: member.withReplica { $0.identity }, secret: configuration.secret,
            previousSecret: configuration.previousSecret, expectedCluster: configuration.clusterID)
        TakeoverFile.update(in: configuration.dataDirectory, log: log) { credentials.prepareNotice(from: &$0.tags) }
        return (member, credentials)
    }

    private static func endpoints(_ configuration: ServerConfiguration, _ addresses: Addresses, _ tls: ServerTLS)
        -> Endpoints
    {
        var settings = EndpointSettings(
            allowedHosts: configuration.allowedHosts + addresses.names, version: ServerConfiguration.version,
            build: ServerConfiguration.build)
        settings.certificateNames = { [source = tls.clients?.source] in source?.current.hostNames ?? [] }
        settings.openAPI = Manual.openAPI
        settings.manual = Manual.pages
        settings.allowedOrigins = configuration.allowedOrigins
        settings.schemes = configuration.tls.schemes
        settings.requiresTokens = configuration.requiresTokens
        settings.probeAllowList = configuration.probeAllowList
        // Registration refuses the plainest cases. The prober also knows the other members and addresses.
        for own in [addresses.client, addresses.peerListen].compactMap({ HostAndPort($0) }) {
            settings.probeAllowList.reserve(SocketAddress.literal(own)?.ipBytes ?? [], port: own.port)
        }
        return Endpoints(settings: settings)
    }

    private static func logListening(_ record: MemberRecord, _ addresses: Addresses, directory: String, log: Logger) {
        log.info(
            "listening",
            [
                ("name", .text(record.name)), ("id", "\(record.id)"), ("boot", .number(record.boot)),
                ("client_url", .text(addresses.clientURL)), ("client", .text(addresses.client)),
                ("peer", .text(addresses.peerListen)), ("data", .text(directory)),
                ("process", .number(UInt64(ProcessEnvironment.processIdentifier))),
            ])
    }

    /// Starts the join thread if `--join` was given.
    private static func joinThread(
        _ configuration: ServerConfiguration, _ identity: PeerIdentity, _ tls: ServerTLS, waking wakeup: Wakeup,
        log: Logger
    ) throws(SystemError) -> JoinThread? {
        guard let targets = configuration.join else { return nil }
        let addition = NewMemberDocument(id: "\(identity.id)", name: identity.name, peer: identity.peerAddress)
        return try JoinThread(
            .init(
                targets: targets, tls: tls.joinTargets, token: configuration.access.joinToken, addition: addition,
                place: configuration.place, boot: identity.boot, ownCluster: identity.clusterID,
                expectedCluster: configuration.clusterID), waking: wakeup, log: log)
    }

    static func listener(
        _ address: HostAndPort, kind: Token.Kind, flag: String, _ poller: Poller
    ) throws(StartFailure) -> Listener {
        do throws(SystemError) {
            return try Listener(
                try literal(address, port: address.port), name: "\(address)", kind: kind, poller: poller)
        } catch {
            throw listenFailure(error, flag: flag)
        }
    }

    static func listenFailure(_ error: SystemError, flag: String) -> StartFailure {
        StartFailure(
            exit: error.isAddressInUse ? .inUse : .configuration, reason: "\(error)",
            advice: error.isAddressInUse
                ? "another program listens there: stop it, or choose another port with \(flag) HOST:PORT"
                : "choose an address of this machine and a port that this user may use with \(flag) HOST:PORT")
    }

    static func literal(
        _ address: HostAndPort, port: UInt16
    ) throws(SystemError) -> SocketAddress {
        guard let literal = SocketAddress.literal(HostAndPort(host: address.host, port: port)) else {
            throw SystemError(operation: "listen on \(address)", text: "it is not an IP address")
        }
        return literal
    }

    static func system<Value>(
        _ body: () throws(SystemError) -> Value
    ) throws(StartFailure) -> Value {
        do throws(SystemError) {
            return try body()
        } catch {
            throw StartFailure(
                exit: .failed, reason: "\(error)", advice: "the operating system denied a required resource")
        }
    }
}

/// The reason a member failed to start.
struct StartFailure: Error {
    var exit: ServerExit
    var reason: String
    var advice: String
}

internal import ConcordDrivers
internal import ConcordGateway
internal import ConcordLinux
internal import ConcordModel
internal import ConcordReplica
internal import ConcordState
internal import ConcordText

/// Tells the member of its machine, and logs the limits that follow from it.
struct VitalsKeeper {
    let watch: MachineWatch
    /// What the configuration says of the ports for clients.
    private let flags: Vitals.Flags
    private let check: SelfCheck
    private var pace = DiskPace()
    private var loggedRoom = Room.unlimited

    init(_ watch: MachineWatch, _ check: SelfCheck, _ configuration: ServerConfiguration) {
        self.watch = watch
        self.check = check
        let others = [
            configuration.consulListen, configuration.zooKeeper?.address, configuration.zooKeeper?.plainAddress,
        ]
        let isExposed = ([configuration.listen] + others.compactMap { $0 }).contains {
            (try? Server.literal($0, port: $0.port))?.isLoopback != true
        }
        let isPlain = configuration.tls.schemes.contains("http") || configuration.zooKeeper?.plainAddress != nil
        flags = [isExposed ? .isExposed : [], isPlain ? .acceptsPlaintext : []]
    }

    mutating func noteSync(nanoseconds: UInt64) { pace.noteSync(nanoseconds: nanoseconds) }

    mutating func pass(_ reading: Vitals, to member: Member, certificateExpiry: Int64?, log: Logger) {
        var vitals = reading
        vitals.flags.formUnion(flags)
        vitals.syncMicroseconds = check.measure(&pace, now: member.gateway.now)
        vitals.certificateExpiry = certificateExpiry.map { UInt64(max($0, 1)) } ?? 0
        member.step(.measured(vitals))
        let gateway = member.gateway
        gateway.limits.fit(intoMemory: vitals.memoryBytes > 0 ? Int(vitals.memoryBytes) : .max)
        let replica = member.replica
        logRoom(of: replica.state, log: log)
        if !gateway.member.isReady { watch.expect(bytes: replica.state.weight + replica.state.historyBytesMax) }
    }

    private mutating func logRoom(of state: StateMachine, log: Logger) {
        guard exchange(&loggedRoom, with: state.room) != state.room else { return }
        log.info(
            "room_changed",
            [
                ("state_bytes_max", .number(state.setting(.stateBytesMax))),
                ("state_nodes_max", .number(state.setting(.stateNodesMax))),
                ("history_bytes_max", .number(state.historyBytesMax)),
            ])
    }
}

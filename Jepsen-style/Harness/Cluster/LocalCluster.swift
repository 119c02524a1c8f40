package import Foundation
import Glibc
import Synchronization

/// A cluster of real processes on this machine, which reach each other through a `LinkProxy`.
package final class LocalCluster: Sendable {
    package struct MemberAddress: Sendable {
        package let name: String
        package let clientPort: UInt16
        let peerPort: UInt16
        let zooKeeperPort: UInt16
        let consulPort: UInt16

        /// It is not in the run's directory, because the path of a socket has at most 107 bytes.
        var adminSocket: String {
            FileManager.default.temporaryDirectory.path + "/concord-jepsen-\(getpid())-\(clientPort).sock"
        }
    }

    private struct Member {
        var launch: MemberLaunch
        var clock: MemberClock.Setting?
        var process: Process?
        /// How many faults keep the member down, and how many keep it paused.
        var holdsCount = 0
        var pausesCount = 0
        /// The exit statuses that each active fault explains.
        var allowances: [String: Allowance] = [:]
        /// Describes each exit that the harness did not cause.
        var unexpectedEnds: [String] = []
    }

    private struct Allowance {
        /// A death by signal is 128 plus its number.
        let statuses: Set<Int32>
        /// A process that must survive the fault anyway.
        let excluded: Int32?
        var wasUsed = false
    }

    package let addresses: [MemberAddress]
    package let proxy: LinkProxy
    /// The ports at which agents listen, if the run has any.
    let agentPorts: [UInt16]
    let target: any Target
    let disks: [MemberDisk]
    let syncDelay: SyncDelay?
    private let directory: String
    private let members: Mutex<[Member]>
    private let clock: MemberClock?
    private let hasFaultyDisks: Bool
    private let table: ProcessTable
    private let reaper: MemberReaper
    private let reservation: LoopbackSocket
    private let isOver = RunSignal()
    private static let diskLibrary = "disk-faults.so"

    /// - Parameter directory: holds the members' data and logs.
    /// - Parameter clock: if given, members run with fake clocks.
    /// - Parameter arguments: further flags of `concordd serve`.
    package convenience init(
        _ count: Int, program: String, directory: String, clock: MemberClock? = nil, arguments: [String] = []
    ) throws {
        try self.init(
            count, target: ConcordTarget(program: program, arguments: arguments), directory: directory, clock: clock)
    }

    init(
        _ count: Int, target: any Target, directory: String, clock: MemberClock? = nil, hasFaultyDisks: Bool = false,
        hasSlowSyncs: Bool = false
    ) throws {
        reservation = try LocalCluster.reservePorts(4 * count + AgentSite.count)
        let base = reservation.port
        addresses = (1...UInt16(count)).map { (number: UInt16) in
            let port = base + 4 * number
            return MemberAddress(
                name: "m\(number)", clientPort: port - 3, peerPort: port - 2, zooKeeperPort: port - 1, consulPort: port)
        }
        agentPorts = (1...AgentSite.count).map { base + UInt16(4 * count + $0) }
        self.target = target
        self.directory = directory
        self.clock = clock
        self.hasFaultyDisks = hasFaultyDisks
        if hasFaultyDisks { try MemberDisk.buildLibrary(at: "\(directory)/\(Self.diskLibrary)") }
        disks = addresses.map { MemberDisk(data: "\(directory)/\($0.name)") }
        syncDelay = hasSlowSyncs ? try SyncDelay(directory: directory) : nil
        let table = ProcessTable()
        self.table = table
        proxy = try LinkProxy(targets: addresses.map(\.peerPort)) { table.member(of: $0) }
        reaper = try MemberReaper(directory: directory)
        let setting = clock.map { _ in MemberClock.Setting.wall(offsetSeconds: 0, rate: 1) }
        let peers = zip(addresses, proxy.ports).map { "\($0.name)=127.0.0.1:\($1)" }.joined(separator: ",")
        let launches = zip(addresses, proxy.ports).map {
            MemberLaunch(address: $0, data: "\(directory)/\($0.name)", proxyPort: $1, peers: peers)
        }
        members = Mutex(launches.map { Member(launch: $0, clock: setting) })
    }

    // MARK: Processes

    /// Starts a member unless it is already running or a fault keeps it down.
    /// - Parameter clock: defaults to the member's previous setting.
    package func start(_ index: Int, clock setting: MemberClock.Setting? = nil) throws {
        try members.withLock { members in
            guard members[index].process == nil, !isOver.isSet else { return }
            if let setting { members[index].clock = setting }
            guard members[index].holdsCount == 0 else { return }
            let process = try process(index, members[index])
            try process.runAlone()
            members[index].process = process
            members[index].pausesCount = 0
            table.set(process.processIdentifier, for: index)
        }
    }

    private func process(_ index: Int, _ member: Member) throws -> Process {
        var environment = ProcessInfo.processInfo.environment.filter { !$0.key.hasPrefix("CONCORD_") }
        environment["JEPSEN_STORE"] = directory
        if let clock, let setting = member.clock {
            environment.merge(try clock.environment(setting, path: clockFile(index))) { $1 }
        }
        if hasFaultyDisks {
            environment.merge(try disks[index].environment()) { $1 }
            // Unlike LD_PRELOAD, the search path may contain spaces.
            environment.merge(["LD_PRELOAD": Self.diskLibrary, "LD_LIBRARY_PATH": directory]) { "\($1):\($0)" }
        }
        let process = Process()
        process.environment = environment
        let command = (syncDelay?.prefix ?? []) + target.command(for: member.launch)
        reaper.prepare(process, command[0], Array(command.dropFirst()), log: try LocalCluster.appending(logFile(index)))
        return process
    }

    /// Starts a client process that, like the members, is killed when the harness exits.
    /// - Parameter arguments: one of them must contain the cluster's directory, by which the reaper recognises it.
    package func startClient(_ program: String, _ arguments: [String]) throws -> Process {
        try startClient(program, arguments, log: .standardError)
    }

    func startClient(_ program: String, _ arguments: [String], log: FileHandle) throws -> Process {
        let process = Process()
        reaper.prepare(process, program, arguments, log: log)
        try process.runAlone()
        return process
    }

    /// Kills the given members simultaneously with SIGKILL.
    package func kill(_ indices: [Int]) {
        members.withLock { members in
            for index in indices { noteEnd(&members[index], index) }
            let processes = indices.compactMap { members[$0].process }.filter(\.isRunning)
            for process in processes { signal(process, SIGKILL) }
            for process in processes {
                process.waitUntilExit()
                MemberClock.removeRemains(of: process.processIdentifier)
            }
            for index in indices { members[index].process = nil }
        }
    }

    /// Stops the proxy, kills all members and prevents restarts.
    package func end() {
        isOver.set()
        proxy.stop()
        kill(Array(addresses.indices))
    }

    /// Removes the files that controlled faults. Call it after `end`.
    func removeFiles(includingData: Bool) {
        for address in addresses { try? FileManager.default.removeItem(atPath: address.adminSocket) }
        syncDelay?.removeFiles()
        let suffixes = [".disk", ".clock"] + (includingData ? [""] : [])
        for name in addresses.flatMap({ address in suffixes.map { address.name + $0 } }) + [Self.diskLibrary] {
            try? FileManager.default.removeItem(atPath: "\(directory)/\(name)")
        }
    }

    package func pause(_ index: Int) { changePauses(index, by: 1) }

    /// Ends one `pause`. The member continues when none is left.
    package func resume(_ index: Int) { changePauses(index, by: -1) }

    private func changePauses(_ index: Int, by change: Int) {
        members.withLock { members in
            let count = max(0, members[index].pausesCount + change)
            members[index].pausesCount = count
            if let process = members[index].process { signal(process, count > 0 ? SIGSTOP : SIGCONT) }
        }
    }

    /// The ID of a member's process, if it is running.
    package func processID(_ index: Int) -> Int32? {
        members.withLock { $0[index].process.flatMap { $0.isRunning ? $0.processIdentifier : nil } }
    }

    func logFile(_ index: Int) -> String { "\(directory)/\(addresses[index].name).log" }

    /// Describes each member exit that the harness did not cause.
    package var unexpectedEnds: [String] {
        members.withLock { members in
            for index in members.indices { noteEnd(&members[index], index) }
            return members.flatMap(\.unexpectedEnds)
        }
    }

    private func noteEnd(_ member: inout Member, _ index: Int) {
        guard let process = member.process, !process.isRunning else { return }
        MemberClock.removeRemains(of: process.processIdentifier)
        member.process = nil
        let hasExited = process.terminationReason == .exit
        let status = process.terminationStatus + (hasExited ? 0 : 128)
        let faults = member.allowances.filter {
            $1.statuses.contains(status) && $1.excluded != process.processIdentifier
        }
        for fault in faults.keys { member.allowances[fault]?.wasUsed = true }
        guard faults.isEmpty else { return }
        let lines = HostTools.text(of: logFile(index), from: HostTools.size(of: logFile(index)) - 16_384).split(
            separator: "\n")
        let line = lines.last { $0.contains("Fatal error") || $0.contains("Precondition failed") } ?? lines.last
        member.unexpectedEnds.append(
            "\(addresses[index].name) exited unexpectedly with \(hasExited ? "status" : "signal") "
                + "\(process.terminationStatus)" + (line.map { ": \($0.prefix(400))" } ?? ""))
    }

    private func signal(_ process: Process, _ signal: Int32) {
        if process.isRunning { _ = Glibc.kill(process.processIdentifier, signal) }
    }

    // MARK: Overlapping faults

    /// Kills members and keeps them down until `release`, even if another fault tries to restart them.
    /// - Returns: how many were running.
    @discardableResult
    func hold(_ indices: [Int]) -> Int {
        members.withLock { for index in indices { $0[index].holdsCount += 1 } }
        defer { kill(indices) }
        return indices.count { processID($0) != nil }
    }

    func release(_ indices: [Int]) throws {
        members.withLock { for index in indices { $0[index].holdsCount -= 1 } }
        for index in indices { try start(index) }
    }

    /// Like `hold`, but first sends SIGTERM and waits ten seconds, as a service manager would.
    /// - Parameter isBusy: pauses the member briefly, so that it finds the signal together with new requests.
    /// - Returns: whether the member exited by itself.
    func holdGracefully(_ index: Int, for fault: String, isBusy: Bool = false) -> Bool {
        allowExit(index, with: [0, 128 + SIGTERM], for: fault)
        if isBusy {
            pause(index)
            Thread.sleep(forTimeInterval: 0.005)
        }
        members.withLock { members in
            members[index].holdsCount += 1
            if let process = members[index].process { signal(process, SIGTERM) }
        }
        if isBusy {
            Thread.sleep(forTimeInterval: 0.05)
            resume(index)
        }
        eventually(within: .seconds(10)) { processID(index) == nil }
        kill([index])
        return forbidExit(index, for: fault)
    }

    /// Treats these exit statuses as a correct reaction to `fault`, until `forbidExit`.
    func allowExit(_ index: Int, with statuses: Set<Int32>, for fault: String, except process: Int32? = nil) {
        members.withLock { members in
            noteEnd(&members[index], index)
            members[index].allowances[fault] = Allowance(statuses: statuses, excluded: process)
        }
    }

    func hasExited(_ index: Int, for fault: String) -> Bool {
        members.withLock { members in
            noteEnd(&members[index], index)
            return members[index].allowances[fault]?.wasUsed == true
        }
    }

    /// - Returns: whether the member exited while it was allowed to.
    @discardableResult
    func forbidExit(_ index: Int, for fault: String) -> Bool {
        defer { members.withLock { $0[index].allowances[fault] = nil } }
        return hasExited(index, for: fault)
    }

    /// Changes how a member is started from now on.
    func configure(_ index: Int, _ change: (inout MemberLaunch) -> Void) {
        members.withLock { change(&$0[index].launch) }
    }

    // MARK: Clocks

    /// Changes a member's fake wall clock.
    /// - Returns: `false` if the member was not started with one.
    func setWallClock(_ index: Int, offsetSeconds: Int, rate: Double) throws -> Bool {
        try members.withLock { members in
            guard case .wall = members[index].clock else { return false }
            let setting = MemberClock.Setting.wall(offsetSeconds: offsetSeconds, rate: rate)
            try MemberClock.write(setting, path: clockFile(index))
            members[index].clock = setting
            return true
        }
    }

    private func clockFile(_ index: Int) -> String { "\(directory)/\(addresses[index].name).clock" }

    // MARK: Status

    /// Returns the first member that reports itself as leader, if any.
    package func leader() -> Int? { addresses.firstIndex { target.isLeader(port: $0.clientPort) } }

    /// - Returns: the members that were not ready by the deadline.
    package func waitUntilReady(within time: Duration) -> [String] {
        var waiting = addresses
        eventually(within: time) {
            waiting.removeAll { target.isReady(port: $0.clientPort) }
            return waiting.isEmpty
        }
        return waiting.map(\.name)
    }

    // MARK: Setup

    /// Picks ports below the kernel's ephemeral range, so that they are still free when a member restarts.
    /// - Returns: a listener on the port before them, which keeps other clusters out of this block.
    private static func reservePorts(_ count: Int) throws -> LoopbackSocket {
        let blockSize: UInt16 = 40
        precondition(count < blockSize, "too many members for one block of ports")
        for _ in 0..<1000 {
            let base = UInt16.random(in: 10_000..<30_000) / blockSize * blockSize
            guard let reservation = try? LoopbackSocket.listening(on: base) else { continue }
            let ports = (1...count).map { base + UInt16($0) }
            if ports.allSatisfy({ (try? LoopbackSocket.listening(on: $0)) != nil }) { return reservation }
        }
        throw RunError("no free ports were found between 10000 and 30000")
    }

    static func appending(_ path: String) throws -> FileHandle {
        if !FileManager.default.fileExists(atPath: path) {
            _ = FileManager.default.createFile(atPath: path, contents: nil)
        }
        let file = try FileHandle(forWritingTo: URL(fileURLWithPath: path))
        try file.seekToEnd()
        return file
    }
}

/// Maps process IDs to members, so that the proxy can identify the member that opened a connection.
private final class ProcessTable: Sendable {
    private let processes = Mutex<[Int32: Int]>([:])

    func set(_ process: Int32, for member: Int) {
        processes.withLock { processes in
            processes = processes.filter { $0.value != member }
            processes[process] = member
        }
    }

    func member(of accepted: LoopbackSocket) -> Int? {
        let processes = processes.withLock { $0 }
        return SocketOwner.find(of: accepted, among: Array(processes.keys)).flatMap { processes[$0] }
    }
}

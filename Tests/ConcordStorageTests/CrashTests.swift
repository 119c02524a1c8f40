import ConcordBytes
import ConcordRaft
import ConcordSimulator
import ConcordStorage
import Testing

/// Runs a member's storage on a faulty disk and checks it against a model after each restart.
private struct CrashScenario {
    let disk: SimulatedDisk
    let segmentBytes: Int
    var random: SeededRandom
    var log: LogStore<SimulatedDisk>?
    /// The log as of the last acknowledged write.
    var acknowledged = PlainLog()
    /// The writes that have been issued but not acknowledged.
    var asked: [LogWrite] = []
    var record: MemberRecord?
    var starts: UInt128 = 0

    init(seed: UInt64, segmentBytes: Int = smallSegment) {
        disk = SimulatedDisk(seed: seed &* 31 &+ 5)
        self.segmentBytes = segmentBytes
        random = SeededRandom(seed: seed)
    }

    /// Opens the directory and checks its contents against the acknowledged and pending writes.
    mutating func start(_ context: String) throws(StorageError) {
        log = nil
        starts += 1
        let opened = try DataDirectory.open(
            disk, newMember: MemberID(starts), name: "m", segmentBytes: segmentBytes)
        let found = PlainLog(opened.recovered)
        #expect(found.hardState.possibleLogLoss == nil, "\(context): a crash must not count as log loss")
        let isLegal = acknowledged.mayBecome(found, writing: asked)
        #expect(isLegal, "\(context): \(acknowledged) became \(found)")
        if let record {
            #expect(opened.member.record.id == record.id, "\(context)")
            #expect(opened.member.record.boot > record.boot, "\(context)")
        }
        record = opened.member.record
        acknowledged = found
        asked = []
        log = opened.log
    }

    mutating func writeSomething() throws(StorageError) {
        asked = acknowledged.randomWrites(using: &random, segmentBytes: segmentBytes)
        try log?.write(asked)
        acknowledged = acknowledged.applying(asked)
        asked = []
    }

    /// Opens the directory and performs `steps` batches of writes, without restarting.
    mutating func run(steps: Int, _ context: String = "") throws(StorageError) {
        try start(context)
        for _ in 0..<steps { try writeSomething() }
    }

    /// Checks that after a crash the log opens, reopens unchanged, survives another power cut and accepts writes.
    mutating func recover(_ context: String) throws(StorageError) {
        disk.restart()
        try start(context)
        try start(context + ", second start")
        disk.cutPower()
        disk.restart()
        try start(context + ", start after a power cut at rest")
        try writeSomething()
        disk.cutPower()
        disk.restart()
        try start(context + ", last start")
    }
}

@Suite struct CrashTests {
    /// Repeats the scenario once per disk operation, injecting the fault at that operation.
    private func crashEverywhere(_ seed: UInt64, fault: SimulatedDisk.Fault, steps: Int = 8) {
        var rehearsal = CrashScenario(seed: seed)
        #expect(throws: Never.self) { try rehearsal.run(steps: steps) }
        for operation in Sweep.sample(1...rehearsal.disk.operations) {
            let context = "seed \(seed), \(fault) at operation \(operation)"
            var scenario = CrashScenario(seed: seed)
            scenario.disk.arm(fault, at: operation)
            #expect(throws: StorageError.self, "\(context)") { try scenario.run(steps: steps, context) }
            #expect(scenario.disk.operations == operation, "\(context): something was done after the fault")
            if !scenario.disk.isOff { scenario.disk.kill() }
            #expect(throws: Never.self, "\(context)") { try scenario.recover(context) }
        }
    }

    @Test(arguments: 1...thoroughness)
    func `acknowledged writes survive a power cut before any operation`(seed: UInt64) {
        crashEverywhere(seed, fault: .powerCut(.before))
    }

    /// Unsynced writes can be reordered and torn (etcd#6378, #14098).
    @Test(arguments: 1...thoroughness)
    func `acknowledged writes survive a power cut during any operation`(seed: UInt64) {
        crashEverywhere(seed, fault: .powerCut(.during))
    }

    /// Acknowledged data must be durable, including its directory entries (etcd#14370, #6368).
    @Test(arguments: 1...thoroughness)
    func `acknowledged writes survive a power cut after any operation`(seed: UInt64) {
        crashEverywhere(seed, fault: .powerCut(.after))
    }

    /// Entries that a restarted member reports to its peers must survive a later power cut.
    @Test(arguments: 1...thoroughness)
    func `a restart syncs a killed process's unsynced writes before it reports them`(seed: UInt64) {
        crashEverywhere(seed, fault: .kill)
    }

    /// fsyncgate (Rebello et al., USENIX ATC 2020): the second fsync succeeds and the data is gone.
    @Test(arguments: 1...thoroughness)
    func `a failed write or fsync is never retried, and the next start does not trust the page cache`(seed: UInt64) {
        crashEverywhere(seed, fault: .ioError)
    }

    /// A partial file left by a full disk must not block the next start (etcd#5518). In this scenario only startup
    /// tolerates a full disk, by postponing the next segment.
    @Test(arguments: 1...thoroughness)
    func `a full disk at any operation loses no acknowledged write`(seed: UInt64) {
        var rehearsal = CrashScenario(seed: seed)
        #expect(throws: Never.self) { try rehearsal.run(steps: 3) }
        var tolerated = 0
        for operation in 1...rehearsal.disk.operations {
            let context = "seed \(seed), full at operation \(operation)"
            var scenario = CrashScenario(seed: seed)
            scenario.disk.arm(.full, at: operation)
            do throws(StorageError) {
                try scenario.start(context)
                if scenario.disk.fullErrorsReturned > 0 { tolerated += 1 }
                for _ in 0..<3 { try scenario.writeSomething() }
            } catch {
                #expect(scenario.disk.operations == operation, "\(context): something was done after the fault")
            }
            scenario.disk.kill()
            #expect(throws: Never.self, "\(context)") { try scenario.recover(context) }
        }
        #expect(tolerated >= 3, "the making, writing and renaming of the second segment")
    }

    @Test(arguments: 1...3 * thoroughness)
    func `repeated power cuts, even during recovery, neither lose nor invent entries`(seed: UInt64) throws {
        var scenario = CrashScenario(seed: seed &* 1000)
        for crash in 0..<12 {
            let context = "seed \(seed), crash \(crash)"
            let moment = SimulatedDisk.CrashPoint.allCases[Int(scenario.random.below(3))]
            scenario.disk.arm(.powerCut(moment), at: scenario.disk.operations + 1 + Int(scenario.random.below(60)))
            do throws(StorageError) {
                try scenario.start(context)
                while true { try scenario.writeSomething() }
            } catch {
                #expect(scenario.disk.isOff, "\(context): \(error)")
            }
            scenario.disk.disarm()
            scenario.disk.restart()
        }
        try scenario.start("seed \(seed), at the end")
    }

    @Test func `a directory whose creation was interrupted by a power cut opens on the next start`() throws {
        let rehearsal = SimulatedDisk(seed: 1)
        _ = try openDirectory(rehearsal)
        for operation in 1...rehearsal.operations {
            for (number, moment) in SimulatedDisk.CrashPoint.allCases.enumerated() {
                for seed in 0..<thoroughness {
                    let disk = SimulatedDisk(seed: seed * 3 + UInt64(number))
                    disk.arm(.powerCut(moment), at: operation)
                    #expect(throws: StorageError.self) { _ = try openDirectory(disk) }
                    disk.restart()
                    let opened = try DataDirectory.open(
                        disk, newMember: MemberID(8), name: "b", segmentBytes: smallSegment)
                    let isFirst = opened.member.record.id == ownID
                    #expect(opened.member.record.boot == (isFirst ? 2 : 1))
                    #expect(PlainLog(opened.recovered) == PlainLog())
                    #expect(opened.recovered.notes.isEmpty)
                }
            }
        }
    }
}

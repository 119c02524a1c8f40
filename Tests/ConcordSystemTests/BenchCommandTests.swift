import ConcordLinux
import Foundation
import Testing

/// Runs the `concord-bench` commands against temporary clusters, at a small scale.
@Suite(.serialized) struct BenchCommandTests {
    private struct Run {
        var ending: ChildProcess.ExitStatus?
        var document: [String: Any]
        var errorOutput: String

        func number(_ name: String) -> Double { (document[name] as? NSNumber)?.doubleValue ?? -1 }

        func list(_ name: String) -> [[String: Any]] { document[name] as? [[String: Any]] ?? [] }

        func object(_ name: String) -> [String: Any] { document[name] as? [String: Any] ?? [:] }

        /// The figure of each goal, or `nil` where the run measured none.
        var figures: [Double?] { list("goals").map { ($0["figure"] as? NSNumber)?.doubleValue } }
    }

    private func run(_ arguments: [String]) throws -> Run {
        let scratch = try ScratchDirectory()
        defer { withExtendedLifetime(scratch) {} }
        let beside = ServerProcess.path.dropLast("concordd".count)
        let paths = (output: "\(scratch.path)/output", error: "\(scratch.path)/error")
        let output = try Descriptor.appending(paths.output)
        let error = try Descriptor.appending(paths.error)
        let process = try ChildProcess(
            path: "\(beside)concord-bench", arguments: arguments + ["--json", "--directory", scratch.path],
            environment: ProcessEnvironment.entries.filter { !$0.hasPrefix("CONCORD_") },
            standard: .init(output: output.number, error: error.number))
        let ending = process.wait(milliseconds: 240_000)
        process.killAndWait()
        let document = try? JSONSerialization.jsonObject(with: Data(contentsOf: URL(fileURLWithPath: paths.output)))
        return Run(
            ending: ending, document: document as? [String: Any] ?? [:],
            errorOutput: try String(contentsOfFile: paths.error, encoding: .utf8))
    }

    private func number(_ fields: [String: Any], _ name: String) -> Double {
        (fields[name] as? NSNumber)?.doubleValue ?? -1
    }

    @Test(arguments: [1, 3])
    func `the snapshot benchmark reports snapshots, latencies, loop stalls and restarts`(members: Int) throws {
        let run = try run([
            "snapshot", "--members", "\(members)", "--state", "4MiB", "--value-bytes", "16KiB", "--snapshot-after",
            "1MiB",
            "--snapshots", "2", "--writers", "4",
        ])
        // An overloaded machine can cause elections, in which case the command must exit with 1.
        let isQuiet = run.number("elections") == 0
        #expect(run.ending == .exited(code: isQuiet ? 0 : 1), "\(run.errorOutput)")
        let made = run.list("snapshots").filter { $0["phase"] as? String == "replacing" }
        let byMember = Dictionary(grouping: made) { $0["member"] as? String ?? "" }
        #expect(byMember.count == members)
        #expect(byMember.values.allSatisfy { $0.count >= 2 })
        #expect(made.allSatisfy { number($0, "bytes") >= 4_194_304 && number($0, "longest_turn_ms") > 0 })
        let during = run.document["writes_during_snapshot"] as? [String: Any] ?? [:]
        #expect(number(during, "count") > 0 && number(during, "max_ms") >= number(during, "p50_ms"))
        #expect(number(run.object("filled"), "resident_bytes") > 4_194_304)
        #expect(run.list("members").count == members)
        #expect(run.list("members").allSatisfy { number($0, "longest_turn_ms") > 0 })
        let restarts = run.list("restarts")
        #expect(restarts.count == (members == 1 ? 1 : 2))
        #expect(restarts.allSatisfy { number($0, "ready_seconds") > 0 && number($0, "snapshot_bytes") >= 4_194_304 })
    }

    @Test func `the catch-up benchmark restores a follower by snapshot without client errors`() throws {
        let run = try run(["behind", "--entries", "3000", "--snapshot-after", "64KiB", "--writers", "4"])
        #expect(run.ending == .exited(code: 0), "\(run.errorOutput)")
        #expect(run.number("entries") >= 3000)
        #expect(run.number("installed_seconds") > 0)
        #expect(run.number("ready_seconds") > 0)
        #expect(run.number("client_writes") >= 300)
    }

    @Test func `the lock benchmark measures writes, uncontended locks and hand-offs`() throws {
        let run = try run(["locks", "--rounds", "1", "--seconds", "1", "--waiters", "10"])
        #expect(run.ending == .exited(code: 0), "\(run.errorOutput)")
        let works = run.list("works")
        #expect(works.map { $0["work"] as? String } == ["put", "lock and release", "hand-off"])
        for work in works {
            let entry = (work["entries"] as? [[String: Any]])?.first ?? [:]
            #expect((entry["ops_per_second"] as? [Double])?.first ?? 0 > 0, "\(work)")
            #expect(number(entry, "errors") == 0)
        }
    }

    @Test func `the watch benchmark delivers every change to every watcher`() throws {
        // A few hundred connections can fit into memory that the members have freed, and would then measure as zero.
        let run = try run(["watches", "--connections", "3000", "--seconds", "1", "--depth", "1,20"])
        #expect(run.ending == .exited(code: 0), "\(run.errorOutput)")
        #expect(run.list("runs").map { number($0, "depth") } == [1, 20])
        #expect(run.list("runs").allSatisfy { number($0, "deliveries_per_second") > 0 && number($0, "p50_ms") > 0 })
        #expect(run.number("bytes_per_connection") > 0)
    }

    @Test func `the watch benchmark fails early if the open file limit is too low`() throws {
        let limit = ProcessEnvironment.raiseDescriptorLimit()
        guard limit < 60_000 else { return }
        let run = try run(["watches", "--connections", "\(limit)"])
        #expect(run.ending == .exited(code: 1))
        #expect(run.errorOutput.contains("raise the limit (ulimit -Hn)"), "\(run.errorOutput)")
    }

    @Test func `the lease benchmark renews leases without adding log entries`() throws {
        let run = try run(["leases", "--leases", "500", "--ttl", "3s", "--batch", "200", "--seconds", "4"])
        #expect(run.ending == .exited(code: 0), "\(run.errorOutput)")
        #expect(run.number("log_entries") == 0)
        // Each of the 500 leases is renewed once a second for four seconds.
        #expect(run.number("renewals") == 2000)
    }

    @Test func `compare-builds measures both builds`() throws {
        let run = try run([
            "compare-builds", "--old", ServerProcess.path, "--rounds", "1", "--seconds", "1", "--clients", "4",
            "--work",
            "put,get",
        ])
        #expect(run.ending == .exited(code: 0), "\(run.errorOutput)")
        #expect(run.list("contests").map { $0["work"] as? String } == ["put", "get"])
        for contest in run.list("contests") {
            let entries = contest["entries"] as? [[String: Any]] ?? []
            #expect(entries.map { $0["service"] as? String } == ["this build", "old build"])
            #expect(entries.allSatisfy { ($0["ops_per_second"] as? [Double])?.first ?? 0 > 0 })
        }
    }

    // MARK: Goals

    /// Runs a command that must succeed, print its command line, and measure a figure for each of its goals.
    private func measure(_ line: String, _ more: [String] = [], goals: Int) throws -> Run {
        let run = try run(line.split(separator: " ").map(String.init) + more)
        #expect(run.ending == .exited(code: 0), "\(run.errorOutput)")
        #expect((run.document["command"] as? String)?.hasPrefix("concord-bench \(line)") == true)
        #expect(run.figures.count == goals && !run.figures.contains(nil), "\(run.figures)")
        return run
    }

    @Test func `the node benchmark fills, compares and restarts a cluster`() throws {
        let run = try measure("nodes --nodes 2050 --clients 4 --rounds 1 --seconds 1", goals: 7)
        #expect((run.document["answer_seconds"] as? [Double])?.count == 3)
        #expect(number(run.object("restarted"), "resident_bytes") > 0)
    }

    @Test func `a transaction counts as a hundred operations`() throws {
        let row = try measure("txn --clients 2 --seconds 1 --keys 100", goals: 1).list("runs").first ?? [:]
        #expect(number(row, "operations") > 0 && Int(number(row, "operations")) % 100 == 0)
    }

    @Test func `the latency benchmark sends every request that is due, and draws a plot`() throws {
        let scratch = try ScratchDirectory()
        defer { withExtendedLifetime(scratch) {} }
        let plot = "\(scratch.path)/plot.svg"
        let run = try measure("latency --rates 200 --rounds 1 --seconds 1 --keys 10 --plot", [plot], goals: 0)
        #expect(run.list("runs").map { number($0, "requests") } == [200])
        #expect(try String(contentsOfFile: plot, encoding: .utf8).contains(">p99</text>"))
    }

    @Test func `writes resume after the leader is frozen`() throws {
        let run = try measure("failover --freeze --rounds 1 --writers 4", goals: 2)
        #expect(run.document["signal"] as? String == "SIGSTOP")
    }

    @Test func `every watch of a shared stream receives every change`() throws {
        let run = try measure("watches --connections 4 --per-connection 5 --seconds 1 --depth 2", goals: 3)
        let row = run.list("runs").first ?? [:]
        #expect((number(row, "deliveries_per_second") / number(row, "changes_per_second")).rounded() == 20)
    }

    @Test func `idle watches stay open while the write rate is compared`() throws {
        let run = try measure("idle-watches --watches 350 --clients 2 --keys 10 --rounds 1 --seconds 1", goals: 3)
        #expect(run.number("watches") == 350 && run.number("connections") == 4)
    }

    @Test func `deliveries continue beside a watcher that never reads`() throws {
        let run = try measure("stalled-watcher --connections 2 --rounds 1 --seconds 1", goals: 1)
        #expect(run.list("with").map { number($0, "count") > 0 } == [true])
    }

    @Test func `the expiry benchmark waits until every lease has ended`() throws {
        let run = try measure("lease-expiry --leases 200 --ttl 2s --with-nodes --rate 500", goals: 2)
        #expect(run.number("expiry_seconds") > 0)
    }

    @Test func `every scenario at the limits gets the right answers, and a missed goal fails the command`() throws {
        let run = try run(["limits", "--percent", "1"])
        let scenarios = run.list("scenarios")
        #expect(scenarios.map { $0["name"] as? String } == ["instances", "zookeeper-watches", "nodes", "leases"])
        #expect(scenarios.flatMap { $0["failures"] as? [String] ?? ["no list of failures"] } == [])
        #expect(run.figures.count == 8 && !run.figures.contains(nil), "\(run.figures)")
        // An overloaded machine can cause elections and long turns.
        let isMet = run.list("goals").allSatisfy { $0["met"] as? Bool == true }
        #expect(run.ending == .exited(code: isMet ? 0 : 1), "\(run.errorOutput)")
    }

    @Test(arguments: ["key", "client"])
    func `no request of compare-production is refused`(_ retry: String) throws {
        _ = try measure("compare-production --retry-id \(retry) --clients 2 --keys 10 --rounds 1 --seconds 1", goals: 2)
    }

    @Test func `compare-members measures both clusters`() throws {
        let run = try measure("compare-members --members 5 --clients 2 --keys 10 --rounds 1 --seconds 1", goals: 1)
        let entries = run.list("contests").first?["entries"] as? [[String: Any]] ?? []
        #expect(entries.map { $0["service"] as? String } == ["5 members", "3 members"])
    }
}

internal import ConcordAPI
internal import ConcordBackup
internal import ConcordCommandLine
internal import ConcordDrivers
internal import ConcordLinux
internal import ConcordRaft
internal import ConcordStorage

/// `concordd verify`: checks a stopped member's data directory for corruption and summarizes its contents.
enum VerifyCommand {
    struct Options: Sendable {
        var directory: String
        var isJSON: Bool
        var dumpsLog: Bool
    }

    static func run(_ options: Options) -> ServerExit {
        SignalSource.ignoreBrokenPipes()
        do throws(OfflineFailure) {
            let lock = try StoppedDirectory.lock(options.directory)
            return withExtendedLifetime(lock) { check(options) }
        } catch {
            StandardStream.error.write("concordd verify: \(error.message)\n")
            return error.exit
        }
    }

    private static func check(_ options: Options) -> ServerExit {
        do throws(StorageError) {
            let disk: ReadOnlyDisk
            do throws(DiskError) { disk = try ReadOnlyDisk(path: options.directory) } catch { throw .disk(error) }
            let check = try DirectoryCheck(disk)
            if options.dumpsLog { LogDump.print(check) }
            report(check, options)
            if let mark = StopMark(in: options.directory) {
                let fact = mark == .rolledBack ? "this directory was rolled back: it lacks writes" : mark.meaning
                StandardStream.error.write("concordd verify: \(fact), and its member will not start\n")
            }
            return check.isDamaged ? .damaged : .success
        } catch {
            StandardStream.error.write("concordd verify: \(error)\n")
            return .configuration
        }
    }

    // MARK: The report

    private static func report(_ check: DirectoryCheck, _ options: Options) {
        let text =
            options.isJSON
            ? String(decoding: JSONDocument.encode(VerifyDocument(check, options.directory)), as: UTF8.self) + "\n"
            : lines(check, options.directory).joined(separator: "\n") + "\n"
        (options.dumpsLog ? StandardStream.error : StandardStream.output).write(text)
    }

    private static func lines(_ check: DirectoryCheck, _ directory: String) -> [String] {
        let document = VerifyDocument(check, directory)
        var rows: [(String, String)] = []
        if let member = document.member {
            rows.append(("member", "\(member.id) \(member.name), boot \(member.boot)"))
            rows.append(("cluster", member.clusterID ?? "none yet"))
        }
        if let vote = document.vote {
            rows.append(("term", "\(vote.term), " + (vote.votedFor.map { "vote for \($0)" } ?? "no vote")))
        }
        for snapshot in document.snapshots {
            rows.append(("snapshot", "\(snapshot.file), \(snapshot.bytes) bytes"))
        }
        if let log = document.log {
            rows.append(("log", "\(log.entries) entries, \(log.firstIndex) to \(log.lastIndex)"))
        }
        if let state = document.committed { rows.append(("at snapshot", line(state))) }
        if let state = document.end { rows.append(("at log's end", line(state))) }
        if let time = document.end?.changedAt { rows.append(("last change", LogLine.time(time))) }
        var lines = rows.map { $0.0 + String(repeating: " ", count: 14 - $0.0.count) + $0.1 }
        for finding in document.findings {
            let word = finding.severity == "damage" ? "DAMAGED" : "remark "
            lines.append("\(word)       \(finding.file) at offset \(finding.offset): \(finding.what)")
        }
        lines.append(check.isDamaged ? "damaged" : "whole")
        return lines
    }

    private static func line(_ state: VerifyDocument.State) -> String {
        "index \(state.index), revision \(state.revision), epoch \(state.epoch), \(state.nodes) nodes, "
            + "state hash \(state.stateHash)"
    }
}

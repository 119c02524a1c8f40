internal import ConcordDrivers
internal import ConcordLinux

/// A file that keeps a member from starting again. Its text is for people.
enum StopMark: String, CaseIterable {
    /// The next start would raise the boot counter, and so hide the evidence of the rollback.
    case rolledBack = "rolled-back"
    /// At the next start, the successor may be out of reach.
    case superseded

    init?(in path: String) {
        let names = (try? Directory(path).list()) ?? []
        guard let mark = Self.allCases.first(where: { names.contains($0.rawValue) }) else { return nil }
        self = mark
    }

    var meaning: String {
        switch self {
        case .rolledBack: "the data directory is an older copy"
        case .superseded: "another cluster has taken over from this member's"
        }
    }

    func write(_ reason: String, in path: String, log: Logger) {
        do throws(SystemError) {
            let directory = try Directory(path)
            let file = try directory.open(rawValue, creating: true)
            try file.write(Array("\(reason)\n".utf8), at: 0)
            try file.synchronize()
            try directory.synchronize()
        } catch {
            log.error("storage_failed", [("reason", "\(error); do not start this member on this directory again")])
        }
    }

    func report(_ reason: String, name: String, peerURL: String? = nil, log: Logger) -> ServerExit {
        switch self {
        case .rolledBack:
            let advice =
                "it has forgotten votes and writes, so replace it: run 'concord member remove \(name)' at another "
                + "member, empty the data directory, and start it with --join \(peerURL ?? "URL") instead of --cluster, "
                + "and with --join-token-file if the cluster has tokens. If a majority was rolled back, "
                + "restore a backup: see docs/guides/runbooks/restore.md"
            log.error("directory_rolled_back", [("reason", .text(reason)), ("advice", .text(advice))])
            return .configuration
        case .superseded:
            let advice =
                "set its data aside, and let it --join the new cluster with an empty directory. To choose the old "
                + "cluster after all, restore from this directory: see docs/guides/runbooks/restore.md"
            log.error("cluster_superseded", [("reason", .text(reason)), ("advice", .text(advice))])
            return .removed
        }
    }
}

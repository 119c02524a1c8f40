internal import ConcordDrivers
internal import ConcordLinux

/// The file `rolled-back`, which keeps a member from starting again once it has noticed a rollback. The next start would
/// raise the boot counter, and so hide the evidence. Its text is for people.
enum RollbackMark {
    static let fileName = "rolled-back"

    static func write(_ reason: String, in path: String) throws(SystemError) {
        let directory = try Directory(path)
        let file = try directory.open(fileName, creating: true)
        try file.write(Array("\(reason)\n".utf8), at: 0)
        try file.synchronize()
        try directory.synchronize()
    }

    static func exists(in path: String) -> Bool { (try? Directory(path).list().contains(fileName)) == true }

    static func report(_ reason: String, name: String, peerURL: String?, log: Logger) {
        let advice =
            "it has forgotten votes and writes, so replace it: run 'concord member remove \(name)' at another member, "
            + "empty the data directory, and start it with --join \(peerURL ?? "URL") instead of --cluster, and with "
            + "--join-token-file if the cluster has tokens. If a majority was rolled back, "
            + "restore a backup: see docs/guides/runbooks/restore.md"
        log.error("directory_rolled_back", [("reason", .text(reason)), ("advice", .text(advice))])
    }
}

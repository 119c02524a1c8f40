// Nightly backups, and restoring a cluster.

extension DeployPlan {
    mutating func backUp(_ name: String, target: String, recipient: String?) throws(DeployStop) {
        func has(only signs: String, _ text: String) -> Bool {
            text.allSatisfy { $0.isASCII && ($0.isLetter || $0.isNumber || signs.contains($0)) }
        }
        guard target.hasPrefix("/"), target != "/", has(only: "/._-", target) else {
            throw .refused("'\(target)' is not a full path of letters, digits, '.', '_' and '-'")
        }
        if let recipient, !recipient.hasPrefix("age1") || !has(only: "", recipient) {
            throw .refused("the recipient must be the public key from 'age-keygen -y'")
        }
        // A new token revokes the earlier one, so a file that cannot be read must stop the command first.
        _ = try backupSettings()
        let hasToken = directory.hasContents("backup.token") ? try isTrue(.hasToken("backup")) : false
        if !hasToken { steps.append(.createToken("backup", scope: "backups", level: "read", ttl: nil)) }
        steps.append(.next(.installBackups(name, target: target, recipient: recipient)))
    }

    func backupSettings() throws(DeployStop) -> SettingsFile {
        if let bytes = directory.files["backup.env"] { return try SettingsFile(bytes, named: "backup.env") }
        return SettingsFile([
            "CONCORD_CA_FILE": "/etc/concord/tls/ca.crt", "CONCORD_TOKEN_FILE": "/etc/concord/backup.token",
            "CONCORD_BACKUP_DIRECTORY": "/var/backups/concord", "CONCORD_BACKUP_KEEP": "14",
        ])
    }

    mutating func installBackups(_ name: String, target: String, recipient: String?) throws(DeployStop) {
        var settings = try backupSettings()
        settings["CONCORD_ENDPOINTS"] = try directory.clientVariables()["CONCORD_ENDPOINTS"]
        settings["CONCORD_BACKUP_TARGET"] = target
        if let recipient { settings["CONCORD_BACKUP_RECIPIENT"] = recipient }
        let words = ["back-up"] + (settings["CONCORD_BACKUP_RECIPIENT"] == nil ? [] : ["--encrypted"])
        let files = ["backup.env": settings.bytesForSystemd, "backup.token": directory.files["backup.token"] ?? []]
        steps.append(.run(MachineCommand(words, files: files), on: name))
        write("backup.env", settings.bytes)
        if let earlier = directory.words(of: "backup.machine").first, earlier != name, members[earlier] != nil {
            let warning = "\(earlier) may still take backups: run 'concord-member end-backups' there"
            steps.append(.attempt(MachineCommand(["end-backups"]), on: earlier, warning: warning))
        }
        write("backup.machine", Array("\(name)\n".utf8))
    }

    // MARK: Restoring

    private func position(_ question: DeployQuestion) throws(DeployStop) -> StoredPosition? {
        try known(facts.positions[question], question)
    }

    mutating func restore(_ name: String, backup: String?, flags: [String]) throws(DeployStop) {
        if let backup, try position(.backup(backup)) == nil { throw .refused("\(backup) cannot be restored") }
        for member in names where try reachable(member)?.hasData == true {
            throw .refused("\(member) still has its data: run 'concord-deploy clear --all' first")
        }
        let target = try machine(name)
        if case .found = try clusterAnswer() { throw .refused("the old cluster still answers: stop all its members") }
        if backup == nil { try requireLatestSurvivor(name) }
        let settings = try target.settings(of: name)
        guard let own = settings["CONCORD_NAME"], let peer = settings["CONCORD_PEER_LISTEN"] else {
            throw .refused("\(name) lacks its name or its peer address: run 'concord-deploy install \(name)'")
        }
        let source = backup == nil ? MachineProtocol.clearedData : "-"
        var words = ["restore", "--from", source, "--name", own, "--peer-listen", peer] + flags
        if let backup, let source = try position(.backup(backup)),
            try position(.clearedLog(name))?.isRelative(of: source) == true
        {
            words += ["--old-data", MachineProtocol.clearedData]
        }
        steps.append(.restore(MachineCommand(words, data: try target.data(of: name)), on: name, backup: backup))
    }

    private func requireLatestSurvivor(_ name: String) throws(DeployStop) {
        for other in others(than: name) where try reachable(other) != nil {
            // An election alone makes a log longer, without a write that could be lost.
            guard let theirs = try position(.clearedLog(other)), let own = try position(.clearedLog(name)),
                theirs.cluster == own.cluster, theirs.revision != own.revision,
                (theirs.epoch, theirs.index) > (own.epoch, own.index)
            else { continue }
            throw .refused(
                "\(other) has later writes than \(name): restore from \(other) instead. To give "
                    + "them up, remove the link /var/lib/concord.old on \(other)")
        }
    }

    mutating func recordRestore(_ name: String, report text: String) throws(DeployStop) {
        let report = RestoreReport(text)
        guard let id = report.cluster else {
            throw .refused("the restore has not named its cluster:\n\(text)")
        }
        write("restored", Array(text.utf8))

        let join = try endpoints(of: [name])
        for member in names {
            let isObserver = report.observers.contains(member) && member != name
            if isObserver || member == name || report.voters.contains(member) {
                configure(member, ["CONCORD_OBSERVER": isObserver ? "true" : nil])
            }
            configure(
                member,
                [
                    "CONCORD_CLUSTER_ID": id, "CONCORD_CLUSTER": nil, "CONCORD_JOIN": member == name ? nil : join,
                    "CONCORD_JOIN_TOKEN_FILE": nil, "CONCORD_REPLACE": nil,
                ])
            // `start` sets a priority once its member has joined.
            let file = "\(member).priority"
            if let priority = report.priority(of: member) {
                write(file, Array("\(priority)\n".utf8))
            } else {
                delete(file)
            }
        }
        try writeEndpoints()

        var installed = try machine(name).settings(of: name)
        for variable in ["CONCORD_CLUSTER", "CONCORD_JOIN", "CONCORD_JOIN_TOKEN_FILE"] { installed[variable] = nil }
        installed["CONCORD_CLUSTER_ID"] = id
        let files = versioned(["concord.env": installed.bytesForSystemd])
        steps.append(.run(MachineCommand(["configure"], files: files), on: name))

        let lines = text.split(separator: "\n")
        steps.append(.say((lines.prefix(5) + lines.filter { $0.hasPrefix("Revoked") }).joined(separator: "\n")))
    }
}

import ConcordAPI
import ConcordLinux
import ConcordModel

// Keeping other copies of the directory, and the directories of other clusters, away from the machines.
//
// A version is the digest of the directory's configuration, followed by a digest of the versions before it. It is added
// to the file `installed` before any machine gets it, so an interrupted command knows it, and no other copy does.

extension DeployPlan {
    /// Plans a command that changes machines or members, if no machine of a member belongs to another directory.
    /// Afterwards they all get the version, so that any one of them can refuse an older copy.
    mutating func asOwner(_ body: (inout DeployPlan) throws(DeployStop) -> Void) throws(DeployStop) {
        var (reached, removed, isVouchedFor) = ([String](), String?.none, false)
        for name in names {
            guard case .found(let machine) = try machineAnswer(name) else { continue }
            if let objection = try objection(toOwning: name, machine) {
                throw .refusedFor(name, "\(objection). Nothing was changed")
            }
            if let version = machine.version, holdsPresentConfiguration(machine) { remember(version) }
            reached.append(name)
            // `remove` leaves only the certificates.
            if machine.files["concord.env"] != nil {
                isVouchedFor = true
            } else if machine.files["tls/peer-ca.crt"] != nil, sharesAuthority(with: machine) {
                removed = name
            }
        }
        if let removed, !isVouchedFor {
            throw .refusedFor(
                removed,
                "it has been removed, and no member's machine shows that this copy of the directory is the newest. "
                    + "Nothing was changed. Use the newest copy, 'rebuild' from a present member, or 'install --force'")
        }
        try body(&self)
        steps.append(.next(.mark(reached)))
    }

    func objection(toOwning name: String, _ machine: MachineFacts) throws(DeployStop) -> String? {
        if isInstalledFromHere(machine) || holdsPresentConfiguration(machine) { return nil }
        // A machine that another cluster has cleared is free.
        guard sharesAuthority(with: machine) else {
            return machine.hasData ? "this machine has the data of another cluster, with other authorities" : nil
        }
        let (id, own) = (try machine.settings(of: name)["CONCORD_CLUSTER_ID"], setting("CONCORD_CLUSTER_ID", of: name))
        // What was done to a cluster no longer counts once this directory's has taken over from it.
        if let old = ClusterLineage(text: id), ClusterLineage(text: own)?.succeeds(old) == true { return nil }
        let cure = "Use the newest copy, or bring this one up to date with 'concord-deploy rebuild \(name)'"
        guard machine.version == nil else { return "another copy of this directory has changed the cluster. \(cure)" }
        // Release 0.5.0 left no version. A member that is to join may still have the data of an earlier cluster.
        guard machine.hasData, setting("CONCORD_JOIN", of: name) == nil, let id, id != own else { return nil }
        return "this machine has the data of cluster \(id), which this directory does not know. \(cure)"
    }

    mutating func mark(_ reached: [String]) throws(DeployStop) {
        for name in reached where members[name] != nil {
            guard case .found(let machine) = try machineAnswer(name), machine.files["concord.env"] != nil,
                machine.version == nil ? sharesAuthority(with: machine) : isInstalledFromHere(machine)
            else { continue }
            let files = versioned([:])
            guard machine.files[MachineFacts.versionFile] != files[MachineFacts.versionFile] else { continue }
            let warning = "\(name) has not learnt of this change, so it might accept an older copy of the directory"
            steps.append(.attempt(MachineCommand(["configure"], files: files), on: name, warning: warning))
        }
    }

    /// Adds the directory's version to the files for a machine.
    mutating func versioned(_ files: [String: [UInt8]]) -> [String: [UInt8]] {
        var version = directory.words(of: "installed").last ?? ""
        if !version.hasPrefix(configurationDigest) {
            version = "\(configurationDigest).\(Self.digest(of: Array(version.utf8)))"
            remember(version)
        }
        return files.merging([MachineFacts.versionFile: Array(version.utf8)]) { $1 }
    }

    mutating func remember(_ version: String) {
        let earlier = directory.words(of: "installed")
        guard !earlier.contains(version) else { return }
        write("installed", (earlier.suffix(DeployLimits.versionsMax - 1) + [version]).flatMap { Array("\($0)\n".utf8) })
    }

    func isInstalledFromHere(_ machine: MachineFacts) -> Bool {
        machine.version.map { directory.words(of: "installed").contains($0) } ?? false
    }

    /// A copy with the same configuration has nothing to roll back, whatever its past.
    private func holdsPresentConfiguration(_ machine: MachineFacts) -> Bool {
        machine.version?.hasPrefix(configurationDigest) == true
    }

    /// It is also true if either side has no authority to compare.
    private func sharesAuthority(with machine: MachineFacts) -> Bool {
        let own = names.compactMap { directory.certificates(of: $0)["tls/peer-ca.crt"] }.flatMap(Self.certificates(in:))
        let theirs = Self.certificates(in: machine.files["tls/peer-ca.crt"] ?? [])
        return own.isEmpty || theirs.isEmpty || own.contains(where: theirs.contains)
    }

    private var configurationDigest: String {
        var files = directory.files.filter { AdminDirectory.sharedFiles.contains($0.key) }
        for (name, settings) in members {
            files["\(name).env"] = settings.bytesForSystemd
            for (path, bytes) in directory.certificates(of: name) { files["\(name)/\(path)"] = bytes }
        }
        return Self.digest(of: MachineProtocol.encode(files))
    }

    private static func digest(of bytes: [UInt8]) -> String {
        TokenText.secret(of: HMACSHA256.tag(of: bytes, key: Array("installed".utf8)))
    }
}

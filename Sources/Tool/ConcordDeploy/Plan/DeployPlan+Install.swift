import ConcordText
import Foundation

// Bringing a member's files to its machine, and the reasons not to.

extension DeployPlan {
    mutating func install(_ name: String, isForced: Bool, command: String? = nil) throws(DeployStop) {
        if try machine(name, command: command).state == .new {
            try requirePackage(for: name)
            steps.append(.installPackage(on: name))
        }
        steps.append(.next(.installFiles(name, isForced: isForced, isQuiet: false)))
    }

    func requirePackage(for name: String) throws(DeployStop) {
        guard directory.files["concord.deb"] == nil else { return }
        throw .refused("\(name) needs the package, but there is no concord.deb here")
    }

    mutating func installFiles(_ name: String, isForced: Bool, isQuiet: Bool) throws(DeployStop) {
        guard let settings = members[name] else { preconditionFailure("only a member's files are installed") }
        let files = try gatherFiles(of: name, settings)
        if settings["CONCORD_CLUSTER_SECRET"] ?? settings["CONCORD_TOKEN"] != nil {
            throw refusal(name, "everybody may read concord.env, so it must not contain a secret")
        }
        // Before the first start this directory does not exist, so the machine would take it for a file.
        if settings["CONCORD_AUDIT_LOG"] == "/var/log/concord" {
            throw refusal(name, "CONCORD_AUDIT_LOG must name a file, such as /var/log/concord/audit.log")
        }
        if !isForced {
            let target = try machine(name)
            try checkCertificate(of: name)
            if target.hasData {
                try checkIdentity(of: name, target, files)
                try checkDataDirectory(of: name, target)
            }
            if let objection = try objection(toOwning: name, target) { throw refusal(name, objection) }
            try checkOwnSettings(of: name, target)
            try checkPeers(of: name, target, files)
        }
        let command = MachineCommand(["install", "-"] + (isForced ? ["--force"] : []), files: versioned(files))
        steps.append(.run(command, on: name, isQuiet: isQuiet))
    }

    /// A machine gets only its own keys, and none of an authority.
    private func gatherFiles(of name: String, _ settings: SettingsFile) throws(DeployStop) -> [String: [UInt8]] {
        var files = directory.certificates(of: name)
        guard !files.isEmpty else { throw .refused("\(directory.path)/pki/members/\(name) is missing") }
        guard let secret = directory.files["cluster.secret"] else {
            throw .refused("\(directory.path)/cluster.secret is missing")
        }
        files["cluster.secret"] = secret
        files["concord.env"] = settings.bytesForSystemd
        for file in ["previous.secret", "join.token"]
        where settings.names.contains(where: { settings[$0] == "/etc/concord/\(file)" }) {
            files[file] = directory.files[file]
        }
        return files
    }

    private func refusal(_ name: String, _ reason: String) -> DeployStop {
        .refusedFor(name, "\(reason). Nothing was installed")
    }

    // MARK: The machine's identity and settings

    private func checkIdentity(of name: String, _ machine: MachineFacts, _ files: [String: [UInt8]]) throws(DeployStop)
    {
        let installed = try machine.settings(of: name)
        for variable in ["CONCORD_NAME", "CONCORD_CLUSTER_ID"] {
            let new = setting(variable, of: name) ?? ""
            guard let old = installed[variable], old != new else { continue }
            throw refusal(
                name,
                "this machine has the data of a member with \(variable)=\(old), and the new files have '\(new)'. "
                    + "Check the machine, and that this is the newest copy of the directory")
        }
        if let secret = machine.files["cluster.secret"], secret != files["cluster.secret"],
            secret != files["previous.secret"]
        {
            throw refusal(name, "this machine has the data of a member with another cluster secret")
        }
        for file in ["tls/ca.crt", "tls/peer-ca.crt"] {
            guard let old = machine.files[file], let new = files[file], !Self.trusts(old, signerOf: new) else {
                continue
            }
            throw refusal(
                name,
                "the new \(file) begins with an authority that this member does not trust yet. Follow 'Replace the "
                    + "authorities' in reference/security.md, or use 'install --force'")
        }
    }

    private func checkDataDirectory(of name: String, _ machine: MachineFacts) throws(DeployStop) {
        let old = try machine.data(of: name)
        let new = setting("CONCORD_DATA", of: name) ?? MachineFacts.defaultData
        guard old != new, try isTrue(.hasData(name, directory: old)), try !isTrue(.hasData(name, directory: new)) else {
            return
        }
        throw refusal(
            name,
            "CONCORD_DATA would be \(new), but the data is in \(old). 'concord-deploy disk' moves it to another disk"
        )
    }

    /// Refuses to undo what somebody has set on the machine itself.
    private func checkOwnSettings(of name: String, _ machine: MachineFacts) throws(DeployStop) {
        let present = try machine.settings(of: name)
        let installed = try machine.settings(of: name, file: ".installed.env")
        let lost = present.names.filter { variable in
            // These are changed by the commands themselves.
            let isManaged =
                ["CONCORD_CLUSTER", "CONCORD_CLUSTER_ID", "CONCORD_FEATURE_LEVEL_MAX"].contains(variable)
                || variable.hasPrefix("CONCORD_JOIN") || variable.hasPrefix("CONCORD_PREVIOUS_")
            return !isManaged && ![installed[variable], setting(variable, of: name)].contains(present[variable])
        }
        guard !lost.isEmpty else { return }
        throw refusal(
            name,
            "/etc/concord/concord.env sets \(lost.joined(separator: " ")) differently from the new file. Add the "
                + "lines to that file, or overwrite them with --force")
    }

    // MARK: Certificates

    /// - Parameter given: without any, the clients' certificates are renewed too.
    mutating func renew(_ given: [String]) throws(DeployStop) {
        let names = try chosen(given)
        for name in names { steps.append(.issueCertificates(name, hosts: try certificateHosts(of: name))) }
        for name in names { try install(name, isForced: false, command: "renew") }
        for client in given.isEmpty ? directory.clients : [] {
            steps += [.issueClientCertificate(client), .say("wrote pki/clients/\(client): give it to that client")]
        }
    }

    /// A running member takes a new certificate at once, so a wrong one would lock its clients out.
    private func checkCertificate(of name: String) throws(DeployStop) {
        let file = "pki/members/\(name)/server.crt"
        guard directory.files[file] != nil, setting("CONCORD_TLS_CERT", of: name) == nil else { return }
        // An advertised URL may lead to a proxy with a certificate of its own.
        let isDirect = setting("CONCORD_ADVERTISE_CLIENT", of: name) == nil
        let address = isDirect ? HostAndPort(setting("CONCORD_LISTEN", of: name) ?? "")?.host : nil
        guard let defect = try objection(.certificateDefect(file: file, address: address)) else { return }
        throw .refused(
            "clients would refuse \(file), so \(name) got nothing. Issue it again with 'concord tls member':\n\(defect)"
        )
    }

    /// Open links outlive a change of certificates, so a step that was left out might show only at the next restart.
    private mutating func checkPeers(of name: String, _ machine: MachineFacts, _ files: [String: [UInt8]])
        throws(DeployStop)
    {
        let file = "tls/peer-ca.crt"
        guard let new = files[file], let old = machine.files[file], old != new, Self.trusts(old, signerOf: new) else {
            return
        }
        for other in others(than: name) {
            guard case .found(let peer) = try machineAnswer(other) else {
                steps.append(.warn("\(other) cannot be asked whether it trusts the new files of \(name)"))
                continue
            }
            guard peer.hasData, let theirs = peer.files[file] else { continue }
            let isTrusted = Self.trusts(theirs, signerOf: new)
            if isTrusted, Self.trusts(new, signerOf: theirs) { continue }
            let reason =
                isTrusted
                ? "still uses an authority that the new peer-ca.crt lacks" : "does not trust the new authority yet"
            throw .refused(
                "\(name) got nothing, because it could no longer connect to \(other), which \(reason). Finish each "
                    + "step of 'Replace the authorities' in reference/security.md on all members, or use "
                    + "'install --force'")
        }
    }

    /// The first certificate of an authority's file is the one that signs.
    private static func trusts(_ trusting: [UInt8], signerOf signing: [UInt8]) -> Bool {
        certificates(in: signing).first.map { certificates(in: trusting).contains($0) } ?? false
    }

    static func certificates(in file: [UInt8]) -> [String] {
        let text = String(decoding: file.filter { $0 > UInt8(ascii: " ") }, as: UTF8.self)
        return text.components(separatedBy: "BEGINCERTIFICATE-----").dropFirst().map { String($0.prefix { $0 != "-" }) }
    }
}

internal import ConcordCommandLine
internal import ConcordDrivers
internal import ConcordGateway
internal import ConcordLinux
internal import ConcordRaft
internal import ConcordReplica
internal import ConcordStorage
internal import ConcordText

/// Tries the files and addresses that the next start of a running member would need. It does not verify the data.
struct RestartCheck: Sendable {
    private let present: ServerConfiguration
    private let name: String
    private let id: MemberID
    private let tls: ServerTLS
    /// The TCP ports that this process holds, and that its end would free.
    private let ownPorts: [UInt16]

    init(_ configuration: ServerConfiguration, _ record: MemberRecord, tls: ServerTLS, ownPorts: [UInt16]) {
        present = configuration
        name = record.name
        id = record.id
        self.tls = tls
        self.ownPorts = ownPorts
    }

    /// Returns why a start would fail, or why that cannot be told.
    func findFault() -> MemberFault? {
        var reason: String?
        do throws(UsageError) {
            switch try present.nextStart?.settings() ?? .unchanged {
            case .unchanged: reason = try obstacleOfPresentSettings(areAll: present.nextStart?.hasFile == true)
            case .changed(let next): reason = obstacle(of: next)
            case .unknown(let cause):
                reason = try obstacleOfPresentSettings(areAll: false)
                if reason == nil { return .settingsUnexamined(of: name, because: cause) }
            }
        } catch {
            reason = error.message
        }
        return reason.map { .cannotRestart(name, because: $0) }
    }

    /// This leaves out the previous secret and the join token, which are removed before a restart.
    /// - Parameter areAll: false if the next start may get settings that this process cannot see.
    private func obstacleOfPresentSettings(areAll: Bool) throws(UsageError) -> String? {
        // Opening a pipe again could block for ever.
        do throws(SystemError) {
            try tls.checkFiles()
            for path in present.loginFiles where !Descriptor.isSpecialFile(path) { _ = try Descriptor.reading(path) }
        } catch {
            return "\(error)"
        }
        if let path = present.secretFile, !Descriptor.isSpecialFile(path) {
            let secret = try ServerFlags.secret(inFile: path)
            if areAll, let reason = obstacle(ofSecrets: [secret, present.previousSecret]) { return reason }
        }
        return obstacleOnMachine(to: present)
    }

    private func obstacle(of next: ServerConfiguration) -> String? {
        do throws(SystemError) {
            _ = try ServerFlags.loadCertificates(of: next)
        } catch {
            return "\(error)"
        }
        return obstacleOnMachine(to: next) ?? obstacleOfIdentity(in: next)
            ?? obstacle(ofSecrets: [next.secret, next.previousSecret])
    }

    private func obstacle(ofSecrets next: [[UInt8]?]) -> String? {
        let isKnown = next.contains { $0 != nil && ($0 == present.secret || $0 == present.previousSecret) }
        guard !isKnown, !present.secret.isEmpty else { return nil }
        return "its cluster secret has changed, and without --previous-cluster-secret-file, members with the old one "
            + "would refuse it"
    }

    private func obstacleOfIdentity(in next: ServerConfiguration) -> String? {
        guard let record = (try? MemberStore.open(ReadOnlyDisk(path: next.dataDirectory)))?.record, record.id == id
        else {
            // `DirectoryWatch` reports the loss of the present directory.
            return next.dataDirectory == present.dataDirectory ? nil : "\(next.dataDirectory) does not hold its data"
        }
        do throws(StartFailure) {
            try Server.checkCluster(of: record, against: next)
            return nil
        } catch {
            return error.reason
        }
    }

    private func obstacleOnMachine(to next: ServerConfiguration) -> String? {
        do throws(StartFailure) {
            try Server.checkPermissions(in: next.dataDirectory)
        } catch {
            return error.reason
        }
        do throws(SystemError) {
            try next.tryAddresses { !ownPorts.contains($0) }
            if let port = next.tls.peers { try tls.peers?.source.checkSuccessor(port.files) }
            if let path = next.access.auditLog { try Directory.checkWritable(path) }
            if let path = next.access.adminSocket, !path.hasPrefix(next.dataDirectory + "/") {
                try Directory.checkWritable(path)
            }
            return nil
        } catch {
            return "\(error)"
        }
    }
}

extension ServerConfiguration {
    /// Throws if no user could create the audit log or the admin socket, even after systemd has made their directories.
    func tryOutputPaths() throws(SystemError) {
        for case let path? in [access.auditLog, access.adminSocket] {
            do throws(SystemError) {
                try Directory.checkWritable(path)
            } catch {
                let parent = path.split(separator: "/").dropLast().joined(separator: "/")
                let data = dataDirectory.split(separator: "/").joined(separator: "/")
                let isMadeAtStart = parent == data || parent == "var/log/concord" || parent.hasPrefix("run/")
                if error.isDenied || (error.isNotFound && isMadeAtStart) { continue }
                throw error
            }
        }
    }

    /// Throws what a start would meet at its TCP listeners, without listening.
    /// - Parameter triesPort: whether to try this port too, and not only the IP address.
    func tryAddresses(triesPort: (UInt16) -> Bool) throws(SystemError) {
        for case (_, let address?) in listeners {
            do throws(SystemError) {
                let target = try Server.literal(address, port: address.port)
                if triesPort(address.port) {
                    try ListeningSocket.tryBinding(target, name: "\(address)")
                } else if try !target.isOfThisMachine() {
                    throw SystemError(operation: "listen on \(address)", text: "this machine has no such address")
                }
            } catch {
                // A new process has its own descriptors.
                if !error.isDescriptorShortage { throw error }
            }
        }
    }
}

import Foundation

/// The machine that `ssh NAME` leads to.
struct RemoteMachine {
    let name: String
    let workstation: Workstation

    /// Runs a program there. Every word is quoted.
    func run(_ words: [String], capturing capture: Workstation.Capture) throws(DeployFailure)
        -> (code: Int32, output: String)
    {
        try workstation.run("ssh", [name, MachineProtocol.quoted(words)], capturing: capture)
    }

    /// - Parameter backup: a file for standard input, in place of the command's files.
    func call(_ command: MachineCommand, backup: String? = nil, capturing capture: Workstation.Capture)
        throws(DeployFailure) -> (code: Int32, output: String)
    {
        guard let path = workstation.path(of: "concord-member"), let script = try? workstation.read(path) else {
            throw DeployFailure("concord-member is neither beside this program nor in PATH")
        }
        let files: Workstation.Input = command.files.isEmpty ? .nothing : .bytes(MachineProtocol.encode(command.files))
        return try workstation.run(
            "ssh", [name, MachineProtocol.commandLine(command, script: script)],
            input: backup.map { .file($0) } ?? files, capturing: capture)
    }

    func report(data: String = MachineFacts.defaultData) throws(DeployFailure) -> MachineAnswer {
        let (code, output) = try call(MachineCommand(["report"], data: data), capturing: .output)
        guard code == 0, let machine = MachineProtocol.machine(fromReport: output) else {
            // SSH exits with 255 for its own failures, but a wrapper around it may not.
            if code == 255 { return .unreachable }
            return try run(["true"], capturing: .both).code == 0 ? .failed : .unreachable
        }
        // Only the report tells where the machine keeps its data, and the state depends on that.
        guard data == MachineFacts.defaultData, let own = try? machine.data(of: name), own != data else {
            return .found(machine)
        }
        return try report(data: own)
    }

    func clearedLog() throws(DeployFailure) -> StoredPosition? {
        struct Verified: Decodable {
            struct Member: Decodable { var clusterId: String }
            struct End: Decodable { var index, revision, epoch: UInt64 }
            var member: Member
            var end: End
        }
        let words = ["concordd", "verify", "--json", "--data", MachineProtocol.clearedData]
        let (code, output) = try run(words, capturing: .both)
        let decoder = JSONDecoder()
        decoder.keyDecodingStrategy = .convertFromSnakeCase
        // The other lines are remarks, or those of the login.
        let documents = output.split(separator: "\n").compactMap {
            try? decoder.decode(Verified.self, from: Data($0.utf8))
        }
        guard code == 0, let found = documents.first else { return nil }
        return StoredPosition(
            cluster: found.member.clusterId, index: found.end.index, revision: found.end.revision,
            epoch: found.end.epoch)
    }

    func installPackage() throws(DeployFailure) {
        let script = """
            d=$(mktemp -d -p /var/tmp) && trap 'rm -rf $d' EXIT && cat >$d/concord.deb && \
            DEBIAN_FRONTEND=noninteractive apt-get install -y --allow-downgrades $d/concord.deb
            """
        let (code, log) = try workstation.run("ssh", [name, script], input: .file("concord.deb"), capturing: .both)
        guard code == 0 else { throw DeployFailure("\(name) could not install the package:\n\(log)") }
    }

    func createAdminToken(socket: String, patience: Duration) throws(DeployFailure) {
        let timeout = "\(min(patience.components.seconds, 60))s"
        let words = ["concord", "--timeout", timeout, "token", "init", "--socket", socket]
        let (code, output) = try run(words, capturing: .output)
        guard code == 0, let token = output.split(separator: "\n").last else {
            throw DeployFailure(
                "there is no admin.token. A new cluster needs all its members, and 'ssh \(name) journalctl -u concord' "
                    + "shows which it cannot reach. If the token is lost, see guides/runbooks/rotate.md")
        }
        try workstation.write("admin.token", Array("\(token)\n".utf8))
    }
}

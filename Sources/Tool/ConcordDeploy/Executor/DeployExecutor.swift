import ConcordAPI
import ConcordClient
import ConcordCommandLine
import ConcordLinux
import Foundation

/// Finds the facts that `DeployPlan` asks for, and carries out its steps. It decides nothing.
struct DeployExecutor {
    let workstation: Workstation
    /// How long a stage may answer `notYet`.
    let patience: Duration
    private let days = DeployLimits.certificateDays

    /// - Returns: the exit code.
    func run(_ command: DeployStage) async -> Int32 {
        SignalSource.ignoreBrokenPipes()
        do throws(DeployFailure) {
            let lock = try lockDirectory()
            try await carryOut(command)
            _ = consume lock
            return 0
        } catch {
            StandardStream.error.write(error.text)
            return error.code
        }
    }

    private func lockDirectory() throws(DeployFailure) -> File {
        do throws(SystemError) {
            let file = try Directory(".").openReading(".")
            if try file.lock() { return file }
        } catch {
            throw DeployFailure("\(error)")
        }
        throw DeployFailure("another concord-deploy is at work in this directory")
    }

    private func carryOut(_ stage: DeployStage) async throws(DeployFailure) {
        for step in try await steps(of: stage) { try await perform(step) }
    }

    private func steps(of stage: DeployStage) async throws(DeployFailure) -> [DeployStep] {
        let deadline = ContinuousClock.now + patience
        var facts = DeployFacts(directory: try workstation.readDirectory())
        while true {
            let stop: DeployStop
            do throws(DeployStop) {
                return try DeployPlan.steps(of: stage, facts)
            } catch {
                stop = error
            }
            if case .needs(let question) = stop {
                try await answer(question, in: &facts)
            } else if case .notYet = stop, ContinuousClock.now < deadline {
                try? await Task.sleep(for: DeployLimits.pollInterval)
                facts = DeployFacts(directory: try workstation.readDirectory())
            } else {
                throw DeployFailure(stop)
            }
        }
    }

    private func machine(_ name: String) -> RemoteMachine { RemoteMachine(name: name, workstation: workstation) }

    private func clientVariables() throws(DeployFailure) -> [String: String] {
        let directory = try workstation.readDirectory()
        do throws(DeployStop) {
            return try directory.clientVariables()
        } catch {
            throw DeployFailure(error)
        }
    }

    /// Connects anew each time, because the steps change the endpoints and the token.
    private func withCluster<Value>(_ body: (ClusterAccess) async throws -> Value) async throws(DeployFailure)
        -> Result<Value, any Error>
    {
        let variables = try clientVariables()
        do {
            return .success(try await body(try ClusterAccess(variables)))
        } catch {
            return .failure(error)
        }
    }

    private func value<Value>(_ result: Result<Value, any Error>) throws(DeployFailure) -> Value {
        switch result {
        case .success(let value): return value
        case .failure(let error): throw error as? DeployFailure ?? DeployFailure("\(error)")
        }
    }

    // MARK: Facts

    private func answer(_ question: DeployQuestion, in facts: inout DeployFacts) async throws(DeployFailure) {
        switch question {
        case .machine(let name): facts.machines[name] = try machine(name).report()
        case .hasData(let name, let directory):
            let code = try machine(name).run(["test", "-e", "\(directory)/member"], capturing: .output).code
            guard code <= 1 else { throw DeployFailure("\(name) cannot be reached") }
            facts.truths[question] = code == 0
        case .clearedLog(let name): facts.positions[question] = .some(try machine(name).clearedLog())
        case .cluster:
            switch try await withCluster({ try await $0.facts() }) {
            case .success(let cluster): facts.cluster = .found(cluster)
            case .failure(let error): facts.cluster = .failed("\(error)")
            }
        case .isReady(let url): facts.truths[question] = try value(await withCluster { await $0.isReady(url: url) })
        case .hasToken(let id): facts.truths[question] = try value(await withCluster { try await $0.hasToken(id) })
        case .agents:
            let machines = try value(await withCluster { try await $0.agents() })
            (facts.agents, facts.leftMachines) = (machines.given, machines.left)
        case .tokenDefect(let file):
            let access = try? ClusterAccess(try clientVariables().merging(["CONCORD_TOKEN_FILE": file]) { $1 })
            facts.objections[question] = await access?.refusal() ?? ""
        case .objectionToStop(let name):
            facts.objections[question] = try objection("concord", ["doctor", "--stop", name], try clientVariables())
        case .certificateDefect(let file, let address):
            let words = ["verify", "-partial_chain", "-CAfile", "pki/ca.crt", "-untrusted", file]
            let rest = (address.map { ["-verify_ip", $0] } ?? []) + [file]
            facts.objections[question] =
                workstation.path(of: "openssl") == nil ? "" : try objection("openssl", words + rest, [:])
        case .certificateHosts(let name):
            facts.certificateHosts[name] = try value(Result { try CertificateDirectory("pki").hosts(ofMember: name) })
        case .agentDefect(let name, let host, let port):
            let (code, said) = try machine(name).call(MachineCommand(["ask-agent", host, "\(port)"]), capturing: .both)
            facts.objections[question] = code == 0 ? "" : "It answers: \(said.trimmingCharacters(in: .newlines))"
        case .isAuthority(let stem, let certificate):
            let key = try value(Result { try PEMFile(reading: "pki/\(stem).key") })
            let identity = TLSIdentity(certificate: PEMFile(path: stem, bytes: certificate), key: key)
            facts.truths[question] = (try? CertificateAuthority(identity).issue(stem, for: .client, days: 1)) != nil
        case .backup(let file): facts.positions[question] = .some(try inspect(file))
        case .serverVariables:
            let help = try output(of: workstation.run("concordd", ["help", "serve"], capturing: .output))
            facts.serverVariables = Set(help.split { !$0.isUppercase && $0 != "_" }.map(String.init))
        }
    }

    /// - Returns: what the program has said if it failed, and otherwise nothing.
    private func objection(_ program: String, _ words: [String], _ variables: [String: String]) throws(DeployFailure)
        -> String
    {
        let (code, output) = try workstation.run(program, words, variables: variables, capturing: .both)
        let said = output.trimmingCharacters(in: .newlines)
        return code == 0 ? "" : said.isEmpty ? "\(program) has exited with \(code)" : said
    }

    private func inspect(_ backup: String) throws(DeployFailure) -> StoredPosition? {
        struct Inspected: Decodable {
            var cluster: String
            var index, revision, epoch: UInt64
        }
        let words = ["--json", "snapshot", "inspect", "--", backup]
        let text = try output(of: workstation.run("concord", words, capturing: .output))
        return (try? JSONDecoder().decode(Inspected.self, from: Data(text.utf8))).map {
            StoredPosition(cluster: $0.cluster, index: $0.index, revision: $0.revision, epoch: $0.epoch)
        }
    }

    @discardableResult
    private func output(of result: (code: Int32, output: String)) throws(DeployFailure) -> String {
        guard result.code == 0 else { throw DeployFailure(code: result.code) }
        return result.output
    }

    // MARK: Steps

    private func perform(_ step: DeployStep) async throws(DeployFailure) {
        switch step {
        case .next(let stage): try await carryOut(stage)
        case .say(let text): StandardStream.output.write("\(text)\n")
        case .warn(let text): StandardStream.error.write("concord-deploy: \(text)\n")

        case .write(let file, let bytes): try workstation.write(file, bytes)
        case .delete(let file): try value(Result { try Directory(".").remove(file) })
        case .createSecret(let file):
            try workstation.write(file, Array(TokenText.secret(of: SystemRandom.bytes(count: 32)).utf8))
        case .createAuthorities(let path): try value(Result { try CertificateDirectory(path).createAuthorities() })
        case .issueCertificates(let name, let hosts):
            do { try CertificateDirectory("pki").issueMember(name, hosts: hosts, days: days) } catch {
                throw DeployFailure("\(error). If an authority has expired, use 'concord-deploy authorities reset'")
            }
        case .issueClientCertificate(let name):
            try value(Result { try CertificateDirectory("pki").issueClient(name, days: days) })

        case .run(let command, let name, let isQuiet):
            try output(of: machine(name).call(command, capturing: isQuiet ? .output : .nothing))
        case .attempt(let command, let name, let warning):
            if try machine(name).call(command, capturing: .nothing).code != 0 { try await perform(.warn(warning)) }
        case .installPackage(let name): try machine(name).installPackage()
        case .createAdminToken(let name, let socket):
            try machine(name).createAdminToken(socket: socket, patience: patience)
        case .restore(let command, let name, let backup):
            let report = try output(of: machine(name).call(command, backup: backup, capturing: .output))
            try await carryOut(.recordRestore(name, report: report))

        case .createToken(let id, let scope, let level, let ttl):
            // The earlier token is revoked on the way, so its file must not outlast a failure.
            try? Directory(".").remove("\(id).token")
            let token = try value(
                await withCluster { try await $0.createToken(id, scope: scope, level: level, ttl: ttl) })
            try workstation.write("\(id).token", Array("\(token)\n".utf8))
        case .revokeToken(let id):
            if case .failure(let error) = try await withCluster({ try await $0.revokeToken(id) }) {
                try await perform(.warn("the token \(id) could not be revoked: \(error)"))
            }
        case .setPriority(let priority, let name, let id):
            // The change by which the member has joined may still be in progress.
            let deadline = ContinuousClock.now + patience
            while case .failure(let error) = try await withCluster({ try await $0.setPriority(priority, id: id) }) {
                guard ContinuousClock.now < deadline else {
                    throw DeployFailure("the priority of \(name) cannot be set: \(error)")
                }
                try? await Task.sleep(for: DeployLimits.pollInterval)
            }
        case .removeMember(let name, let id):
            try value(await withCluster { try await $0.remove(name: name, id: id, patience: patience) })
        }
    }
}

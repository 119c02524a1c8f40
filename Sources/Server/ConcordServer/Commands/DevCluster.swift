internal import ConcordAPI
internal import ConcordBytes
internal import ConcordCommandLine
package import ConcordDrivers
internal import ConcordLinux
internal import ConcordText

/// `concordd dev`: runs a local cluster with one process per member.
package enum DevCluster {
    package struct Options: Sendable {
        package var port: UInt16
        package var membersCount: Int
        package var dataDirectory: String
        package var isSecure: Bool
        package var servesZooKeeper: Bool
        package var servesEtcd: Bool
        package var servesDNS: Bool
        package var servesConsul: Bool

        package init(
            port: UInt16, membersCount: Int, dataDirectory: String, isSecure: Bool = false,
            servesZooKeeper: Bool = false, servesEtcd: Bool = false, servesDNS: Bool = false, servesConsul: Bool = false
        ) {
            self.servesDNS = servesDNS
            self.servesConsul = servesConsul
            self.servesEtcd = servesEtcd
            self.servesZooKeeper = servesZooKeeper
            self.isSecure = isSecure
            self.port = port
            self.membersCount = membersCount
            self.dataDirectory = dataDirectory
        }
    }

    /// These put the first member's ports for Consul and DNS at 8500 and 8600 by default.
    static let consulPortOffset: UInt16 = 1100
    static let dnsPortOffset: UInt16 = 1200

    /// Runs the members until Ctrl-C or SIGTERM. A member that exits is not restarted.
    package static func run(_ options: Options) -> ServerExit {
        do throws(SystemError) {
            SignalSource.ignoreBrokenPipes()
            let signals = try SignalSource([.terminate, .interrupt])
            for changed in try Directory.create(options.dataDirectory) { try Directory(changed).synchronize() }
            if let port = try firstTakenPort(options) {
                let message =
                    "port \(port) is taken: another program listens there, perhaps another 'concordd dev'; choose other ports "
                    + "with --port, and for a second cluster also another directory with --data"
                StandardDescriptor.error.writeAll(Array("concordd dev: \(message)\n".utf8))
                return .inUse
            }
            var cluster = try MemberProcesses(options)
            cluster.introduce()
            return try cluster.watch(signals)
        } catch {
            StandardDescriptor.error.writeAll(Array("concordd dev: \(error)\n".utf8))
            return .failed
        }
    }

    /// The members share the limit of their container. None gets less than `--memory` allows.
    package static func memory(ofEach count: Int, within limit: UInt64?) -> String? {
        limit.map { "\(min(max(128, ($0 >> 20) / UInt64(count)), 1 << 28))MiB" }
    }

    fileprivate static func clientPorts(_ options: Options) -> [UInt16] {
        (0..<options.membersCount).map { options.port + 10 * UInt16($0) }
    }

    /// Checks the ports up front. If one were in use, its member would exit and the readiness probe could mistake the
    /// other program for that member.
    private static func firstTakenPort(_ options: Options) throws(SystemError) -> UInt16? {
        var offsets: [UInt16] = [0, 1]
        if options.servesZooKeeper { offsets.append(2) }
        if options.servesConsul { offsets.append(consulPortOffset) }
        if options.servesDNS { offsets.append(dnsPortOffset) }
        for port in clientPorts(options).flatMap({ base in offsets.map { base + $0 } }) {
            guard let address = SocketAddress.literal(HostAndPort(host: "127.0.0.1", port: port)) else { continue }
            do throws(SystemError) {
                _ = try ListeningSocket(address, name: "port \(port)").localPort()
            } catch {
                guard error.isAddressInUse else { throw error }
                return port
            }
        }
        return nil
    }

    fileprivate static func say(_ text: String) {
        StandardDescriptor.output.writeAll(Array("\(text)\n".utf8))
    }
}

private struct MemberProcess {
    let name: String
    let scheme: String
    let clientPort: UInt16
    let arguments: [String]
    let logPath: String
    let process: ChildProcess
    var hasEnded = false

    var url: String { "\(scheme)://127.0.0.1:\(clientPort)" }

    /// Only the paths, which lie below `directory`, can need quotes.
    func command(in directory: String) -> String {
        #if DEBUG
            // A debug build is not installed on the PATH.
            let program = ShellWord.quoted(ProcessEnvironment.executablePath)
        #else
            let program = "concordd"
        #endif
        let words = arguments.map { $0.hasPrefix("\(directory)/") ? ShellWord.quoted($0) : $0 }
        return "\(program) \(words.joined(separator: " "))"
    }
}

private struct MemberProcesses {
    private static let stopMilliseconds: UInt64 = 5000
    private static let probeMilliseconds: UInt64 = 50

    private let options: DevCluster.Options
    /// `nil` without `--secure`.
    private let certificates: CertificateDirectory?
    private var members: [MemberProcess] = []
    private var isReady = false
    private var killsAt: UInt64?

    init(_ options: DevCluster.Options) throws(SystemError) {
        self.options = options
        certificates = options.isSecure ? CertificateDirectory("\(options.dataDirectory)/tls") : nil
        if let certificates, !certificates.hasAuthority { try certificates.createAuthorities() }
        let names = (0..<options.membersCount).map { String(UnicodeScalar(UInt8(ascii: "a") + UInt8($0))) }
        let ports = DevCluster.clientPorts(options)
        let list = zip(names, ports).map { "\($0)=127.0.0.1:\($1 + 1)" }.joined(separator: ",")
        let memory = DevCluster.memory(ofEach: names.count, within: MachineMemory.limit())
        for (name, port) in zip(names, ports) {
            var arguments = [
                "serve", "--name", name, "--data", "\(options.dataDirectory)/\(name)", "--listen", "127.0.0.1:\(port)",
                "--peer-listen", "127.0.0.1:\(port + 1)", "--cluster", list, "--probe-allow", "127.0.0.0/8,::1",
            ]
            if let memory { arguments += ["--memory", memory] }
            if options.servesEtcd { arguments.append("--etcd") }
            if options.servesZooKeeper { arguments += ["--zookeeper-listen", "127.0.0.1:\(port + 2)"] }
            if options.servesConsul {
                arguments += ["--consul-listen", "127.0.0.1:\(port + DevCluster.consulPortOffset)"]
            }
            if options.servesDNS { arguments += ["--dns-listen", "127.0.0.1:\(port + DevCluster.dnsPortOffset)"] }
            if let certificates {
                try certificates.issueMember(name, hosts: [], days: 365)
                arguments += ["--tls-dir", certificates.directory(ofMember: name)]
            }
            let logPath = "\(options.dataDirectory)/\(name).log"
            let log = try Descriptor.appending(logPath)
            let process = try ChildProcess(
                path: ProcessEnvironment.executablePath, arguments: arguments,
                environment: ProcessEnvironment.entries.filter { !$0.hasPrefix("CONCORD_") },
                standard: .init(error: log.number))
            members.append(
                MemberProcess(
                    name: name, scheme: options.isSecure ? "https" : "http", clientPort: port, arguments: arguments,
                    logPath: logPath, process: process))
        }
    }

    func introduce() {
        DevCluster.say("A cluster of \(members.count) on this machine, its data in \(options.dataDirectory):\n")
        for member in members {
            DevCluster.say(
                "  \(member.name)  \(member.url)  process \(member.process.identifier)  log \(member.logPath)")
        }
        #if DEBUG
            DevCluster.say("\nNote: \(ServerConfiguration.debugAdvice).")
        #endif
        guard let first = members.first, let last = members.last else { return }
        if options.servesZooKeeper {
            let servers = members.map { "127.0.0.1:\($0.clientPort + 2)" }.joined(separator: ",")
            DevCluster.say("\nFor ZooKeeper clients: \(servers)")
        }
        if options.servesEtcd { DevCluster.say("\nFor etcd clients: \(members.map(\.url).joined(separator: ","))") }
        if options.servesConsul {
            let servers = members.map { "\($0.scheme)://127.0.0.1:\($0.clientPort + DevCluster.consulPortOffset)" }
            DevCluster.say("\nFor Consul clients, any of: \(servers.joined(separator: " "))")
        }
        if options.servesDNS {
            let servers = members.map { "127.0.0.1:\($0.clientPort + DevCluster.dnsPortOffset)" }
            DevCluster.say("\nFor DNS queries: \(servers.joined(separator: ","))")
        }
        let curl = introduceAccess()
        DevCluster.say(
            """

            Console: \(first.url)/

            Try:
              \(curl) -X PUT -d world \(first.url)/v1/kv/hello
              \(curl) \(last.url)/v1/kv/hello
              \(curl) \(first.url)/v1/cluster
              kill -9 \(first.process.identifier)    (and write again, to another member)

            """)
    }

    /// Prints the settings that `concord` needs, if any, and returns `curl` with the equivalent options.
    private func introduceAccess() -> String {
        guard options.isSecure || DevToken.exists(in: options.dataDirectory) else { return "curl" }
        var curl = "curl"
        var settings = "CONCORD_ENDPOINTS=\(members.map(\.url).joined(separator: ","))"
        if let certificates {
            let authority = ShellWord.quoted(certificates.authorityFile)
            curl += " --cacert \(authority)"
            settings += " CONCORD_CA_FILE=\(authority)"
        } else {
            DevCluster.say("\nAn earlier --secure turned access control on. To start afresh, choose another --data.")
        }
        let token = ShellWord.quoted("\(options.dataDirectory)/\(DevToken.fileName)")
        DevCluster.say("\nFor concord, in this directory:\n  export \(settings) CONCORD_TOKEN_FILE=\(token)")
        return "\(curl) --oauth2-bearer \"$(cat \(token))\""
    }

    mutating func watch(_ signals: borrowing SignalSource) throws(SystemError) -> ServerExit {
        let loop = try EventLoop()
        let signalToken = UInt64(members.count)
        try loop.watch(signals.descriptor.number, token: signalToken, interest: .readable)
        for (index, member) in members.enumerated() {
            try loop.watch(member.process.descriptor.number, token: UInt64(index), interest: .readable)
        }
        var ready: [ReadyDescriptor] = []
        while members.contains(where: { !$0.hasEnded }) || killsAt == nil {
            let now = SystemClock.monotonicMilliseconds()
            try loop.wait(until: killsAt ?? (isReady ? nil : now + MemberProcesses.probeMilliseconds), into: &ready)
            for event in ready {
                if event.token == signalToken {
                    while try signals.next() != nil { stop() }
                } else if let exitStatus = members[Int(event.token)].process.poll() {
                    loop.unwatch(members[Int(event.token)].process.descriptor.number)
                    members[Int(event.token)].hasEnded = true
                    report(members[Int(event.token)], exitStatus)
                }
            }
            if let killsAt, killsAt <= SystemClock.monotonicMilliseconds() {
                for member in members { member.process.send(.kill) }
                self.killsAt = now + MemberProcesses.stopMilliseconds
            }
            if !isReady && killsAt == nil { probe() }
            if !isReady && members.allSatisfy(\.hasEnded) { return .failed }
        }
        return .success
    }

    /// The first signal sends SIGTERM to all members. They are killed after five seconds, or on a second signal.
    private mutating func stop() {
        let now = SystemClock.monotonicMilliseconds()
        if let killsAt {
            let asked = killsAt - min(killsAt, MemberProcesses.stopMilliseconds)
            if now >= asked + ServerLimits.duplicateSignalMilliseconds { self.killsAt = now }
            return
        }
        killsAt = now + MemberProcesses.stopMilliseconds
        for member in members { member.process.send(.terminate) }
    }

    private func report(_ member: MemberProcess, _ exitStatus: ChildProcess.ExitStatus) {
        guard killsAt == nil else { return }
        let how =
            switch exitStatus {
            case .exited(let code): "ended with exit code \(code)"
            case .killed(let signal): "was ended by signal \(signal)"
            }
        var text = "member \(member.name) \(how); its log is \(member.logPath)"
        if case .exited = exitStatus, let line = lastLine(of: member) {
            text += " and ends in:\n  \(line)\nT"
        } else {
            text += ". T"
        }
        DevCluster.say("\(text)o start it again:\n  \(member.command(in: options.dataDirectory))")
    }

    private func lastLine(of member: MemberProcess) -> String? {
        guard let file = try? Directory(options.dataDirectory).open("\(member.name).log", creating: false),
            let size = try? file.size(), let bytes = try? file.read(at: max(0, size - 8192), count: 8192),
            let line = bytes.split(separator: UInt8(ascii: "\n")).last
        else { return nil }
        return String(decoding: line, as: UTF8.self)
    }

    private mutating func probe() {
        guard let member = members.first(where: { !$0.hasEnded && answers($0) }),
            !options.isSecure || DevToken.ensure(in: options.dataDirectory, member: member.name)
        else { return }
        isReady = true
        DevCluster.say("ready")
    }

    /// Returns whether the member's `/readyz` responds with 200.
    private func answers(_ member: MemberProcess) -> Bool {
        let deadline = SystemClock.monotonicMilliseconds() + 200
        let target = HostAndPort(host: "127.0.0.1", port: member.clientPort)
        var answer = ByteQueue()
        do throws(SystemError) {
            let stream = try BlockingStream.connect(to: target, timeoutMilliseconds: 200)
            let request = "GET /readyz HTTP/1.1\r\nHost: \(target)\r\nConnection: close\r\n\r\n"
            try stream.sendAll(Array(request.utf8), deadline: deadline)
            let scratch = ScratchBuffer(count: 4096)
            while answer.count < 12, try stream.receive(into: &answer, scratch: scratch, deadline: deadline) {}
        } catch {
            return false
        }
        return answer.count >= 12 && answer.take(12) == Array("HTTP/1.1 200".utf8)
    }
}

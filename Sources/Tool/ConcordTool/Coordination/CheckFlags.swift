import ConcordAPI
import ConcordClient
import ConcordCommandLine
import ConcordModel
import Foundation

#if SocketTransport
    import ConcordProbe
#endif

extension ToolDeclaration {
    static let checkHTTP = OptionalFlag(
        "check-http", .repeated("URL"),
        help: "Check that a GET gets 2xx or 3xx. /PATH and :PORT/PATH refer to the instance itself.")
    static let checkTCP = OptionalFlag(
        "check-tcp", .repeated("[HOST:]PORT"), help: "Check that a port accepts connections.")
    static let checkGRPC = OptionalFlag(
        "check-grpc", .repeated("TARGET"),
        help: "Check with gRPC's health call at [HOST:]PORT[/SERVICE]. /SERVICE and / refer to the instance itself.")
    static let checkCommand = OptionalFlag(
        "check-command", .repeated("COMMAND"),
        help: "Check that a shell command exits with 0. The first line of its output is shown as the reason.")
    static let checkInterval = Flag(
        "check-interval", duration(in: HealthLimits.intervalMilliseconds), default: "10s",
        help: "The time from one round of a check to the next.")
    static let checkTimeout = Flag(
        "check-timeout", duration(in: HealthLimits.timeoutMilliseconds), default: "2s",
        help: "How long a round may take.")
    static let checkFall = Flag(
        "check-fall", .integer(in: HealthLimits.rounds), default: "3",
        help: "How many bad rounds in a row unlist the instance.")
    static let checkRise = Flag(
        "check-rise", .integer(in: HealthLimits.rounds), default: "2",
        help: "How many good rounds in a row list it again.")

    static let probeFlags: [any FlagProtocol] = [checkHTTP, checkTCP, checkGRPC]
    static let scheduleFlags: [any FlagProtocol] = [checkInterval, checkTimeout, checkFall, checkRise]

    static func duration(in milliseconds: ClosedRange<UInt64>) -> ValueParser<Duration> {
        .duration(in: .milliseconds(milliseconds.lowerBound)...(.milliseconds(milliseconds.upperBound)))
    }
}

extension Tool {
    /// Returns the checks of `--check-tcp`, `--check-http` and `--check-grpc`, as the members would run them.
    func probedChecks(of instance: ServiceInstance) -> [ServiceCheck] {
        func completed(_ target: String) -> String {
            let host = instance.authority.dropLast(":\(instance.port)".count)
            if target.hasPrefix("/") { return instance.authority + target }
            if target.hasPrefix(":") { return host + target }
            return UInt16(target.prefix { $0 != "/" }) == nil ? target : "\(host):\(target)"
        }
        return checks(ToolDeclaration.checkTCP) { .tcp(completed($0)) }
            + checks(ToolDeclaration.checkHTTP) { target in
                let hasScheme = target.prefix { $0 != "/" }.hasSuffix(":")
                return .http(hasScheme ? target : "http://" + completed(target))
            }
            + checks(ToolDeclaration.checkGRPC) { .grpc(completed($0)) }
    }

    /// Returns what is wrong with flags that would otherwise be accepted, and do nothing or the wrong thing.
    func mistakeInChecks(hasCommands: Bool) -> String? {
        for target in parsed[ToolDeclaration.checkHTTP] ?? [] where target.allSatisfy({ $0.isLetter || $0 == "_" }) {
            return "--check-http needs /\(target) for a path, or http://\(target)/ for a host"
        }
        guard !hasCommands, ToolDeclaration.probeFlags.allSatisfy({ parsed.source(of: $0) == nil }) else { return nil }
        let given = ToolDeclaration.scheduleFlags.first { parsed.source(of: $0) != .byDefault }
        return given.map { "--\($0.declaration.name) needs a check, such as --check-tcp" }
    }

    /// Returns the checks of all flags, as this process runs them.
    func localChecks(of instance: ServiceInstance) throws(ConcordError) -> [ServiceCheck] {
        var all = probedChecks(of: instance)
        for index in all.indices {
            guard let probe = try all[index].probe() else { continue }
            #if SocketTransport
                run(&all[index]) { Tool.result(of: probe) }
            #else
                throw ConcordError(
                    .invalidArgument, detail: "--check-\(probe.kindName) needs a build with the SocketTransport trait")
            #endif
        }
        let timeout = parsed[ToolDeclaration.checkTimeout]
        let commands = parsed[ToolDeclaration.checkCommand] ?? []
        for (var check, command) in zip(checks(ToolDeclaration.checkCommand) { _ in .reported("command") }, commands) {
            run(&check) { Tool.result(of: command, timeout: timeout) }
            all.append(check)
        }
        return all
    }

    private func checks(_ flag: OptionalFlag<[String]>, _ make: (String) -> ServiceCheck) -> [ServiceCheck] {
        (parsed[flag] ?? []).enumerated().map { index, text in
            var check = make(text)
            if index > 0 { check.name += "-\(index + 1)" }
            check.interval = parsed[ToolDeclaration.checkInterval]
            check.timeout = parsed[ToolDeclaration.checkTimeout]
            check.fall = parsed[ToolDeclaration.checkFall]
            check.rise = parsed[ToolDeclaration.checkRise]
            return check
        }
    }

    /// - Parameter round: blocks, so each call gets a thread.
    private func run(_ check: inout ServiceCheck, _ round: @escaping @Sendable () -> CheckResult?) {
        check.runLocally {
            await withCheckedContinuation { continuation in
                Foundation.Thread { continuation.resume(returning: round()) }.start()
            }
        } onChange: { [name = check.name] result in
            note("check \(name) is \(result.status.rawValue)" + (result.reason.isEmpty ? "" : ": \(result.reason)"))
        }
    }

    #if SocketTransport
        private static func result(of probe: Probe) -> CheckResult? {
            switch Prober.run(probe, allowList: .everything) {
            case .answered(let status, let reason), .unanswered(let status, let reason):
                CheckResult(status == .passing ? .passing : status == .warning ? .warning : .failing, reason: reason)
            case .void: nil
            }
        }
    #endif

    /// Exit code 1 is a warning to Nagios, but a failure to `curl`, `grep` and `pg_isready`, so only 0 is good.
    private static func result(of command: String, timeout: Duration) -> CheckResult {
        let (code, output) = CommandCalls.runCheck(command, timeout: timeout)
        let line = output.split(whereSeparator: \.isNewline).first.map(String.init)
        let reason =
            switch code {
            case 0: line ?? ""
            case -ETIMEDOUT: "timed out after \(DurationText.text(milliseconds: UInt64(timeout.milliseconds)))"
            case ..<0: "cannot run the command: \(CommandCalls.text(ofError: -code))"
            default: line ?? "exit code \(code)"
            }
        return CheckResult(code == 0 ? .passing : .failing, reason: reason)
    }
}

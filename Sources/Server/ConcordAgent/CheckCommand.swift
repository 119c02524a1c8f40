internal import ConcordConsul
internal import ConcordLinux
internal import ConcordModel

extension ServiceFile.Command {
    /// Runs the program, and blocks for its timeout at most. Its output is dropped, because it may hold secrets.
    func run() -> ProbeResult {
        // The agent's settings are not the program's, and `env` finds a program on the PATH.
        let environment = ProcessEnvironment.entries.filter { !$0.hasPrefix("CONCORD_") }
        guard
            let child = try? ChildProcess(path: "/usr/bin/env", arguments: ["--"] + arguments, environment: environment)
        else { return .void }
        let status = child.wait(milliseconds: Int32(clamping: timeoutMilliseconds))
        if status == nil { child.killGroupAndWait() }
        return switch status {
        case nil: .answered(.failing, reason: "the command did not end in time")
        case .exited(0): .answered(.passing, reason: "the command succeeded")
        case .exited(127): .answered(.failing, reason: "the command was not found")
        case .exited(let code):
            .answered(code == 1 && warnsWithOne ? .warning : .failing, reason: "the command exited with \(code)")
        case .killed(let signal): .answered(.failing, reason: "the command was ended by signal \(signal)")
        }
    }
}

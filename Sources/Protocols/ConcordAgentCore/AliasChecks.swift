import ConcordAPI
import ConcordConsul
import ConcordGateway
import ConcordHTTP
import ConcordModel
import ConcordServiceFiles

/// Runs alias checks, each by a read or two at a member.
struct AliasChecks {
    private struct Run {
        let id: ProbeID
        let alias: CheckAlias
        let command: ServiceFile.Command
        let machine: MachineHeader
        var question = CheckAlias.Question.checks
    }

    private var runs: [AgentCall.ID: Run] = [:]

    /// Returns false if the work is no alias check.
    mutating func start(_ work: AgentChecks.Work, as id: ProbeID, on machine: MachineHeader, _ desk: inout Desk) -> Bool
    {
        guard case .command(let command) = work, let alias = command.alias else { return false }
        var machine = machine
        machine.claim.isFromFile = true
        ask(Run(id: id, alias: alias, command: command, machine: machine), &desk)
        return true
    }

    private mutating func ask(_ run: Run, _ desk: inout Desk) {
        var request = MemberRequest(method: .get, target: run.alias.target(of: run.question))
        request.add(token: run.command.token ?? desk.token)
        request.add("Concord-Machine", run.machine.text)
        runs[desk.send(request)] = run
    }

    /// An outage says nothing about the subject, so the check keeps its status.
    mutating func receive(
        _ answer: AgentCall.Answer, of call: AgentCall.ID, _ checks: inout AgentChecks, _ desk: inout Desk
    ) {
        guard var run = runs.removeValue(forKey: call) else { return }
        guard case .success(let response) = answer, !response.isTransient else {
            return checks.record(.void, of: run.id)
        }
        if response.status >= 300 {
            checks.record(.answered(.failing, reason: "the members refuse: \(response.explanation)"), of: run.id)
        } else if run.question == .existence {
            checks.record(run.alias.result(fromCatalog: response.body), of: run.id)
        } else if let result = run.alias.result(of: run.command.check, fromChecks: response.body) {
            checks.record(result, of: run.id)
        } else {
            run.question = .existence
            ask(run, &desk)
        }
    }
}

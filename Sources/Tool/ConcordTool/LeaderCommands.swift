import ConcordAPI
import ConcordClient
import ConcordCommandLine

extension ToolDeclaration {
    static let newLeader = OptionalArgument(
        "MEMBER", .text.named("MEMBER"),
        help: "The name or id of the new leader. If omitted, the current leader chooses.")

    static let leader = CommandDeclaration(
        "leader", summary: "Shows the leader or transfers leadership.",
        subcommands: [showLeader, moveLeader])

    private static let showLeader = CommandDeclaration(
        "show", summary: "Shows the current leader.",
        examples: [
            .init("leader show", "Print the leader's name, id and URL"),
            .init("leader show --json", "Print the result as JSON"),
        ])

    private static let moveLeader = CommandDeclaration(
        "move", summary: "Transfers leadership to another member.",
        discussion: """
            The leader brings the target's log up to date and then hands over. Requests continue to be served, though \
            writes pause for a few milliseconds. If the target does not take over within an election timeout, the \
            current leader stays and the command fails. If the target is already the leader, nothing happens.
            """,
        arguments: [newLeader],
        examples: [
            .init("leader move", "Hand over before shutting down the leader's machine"),
            .init("leader move b", "Make member b the leader"),
        ])
}

extension Tool {
    func leader() async throws(ConcordError) -> ExitCode {
        switch parsed.command.last {
        case "show": try await showLeader()
        case "move": try await moveLeader()
        default: preconditionFailure("a declared command has no implementation")
        }
    }

    private func showLeader() async throws(ConcordError) -> ExitCode {
        let cluster = try await client.cluster()
        guard let leader = cluster.members.first(where: \.isLeader) else {
            return fail("no leader is known", code: .unavailable)
        }
        let row = LeaderOutput(id: leader.id, name: leader.name, url: leader.clientURL, epoch: nil)
        printLeader(row)
        return .success
    }

    private func moveLeader() async throws(ConcordError) -> ExitCode {
        let leader = try await client.moveLeadership(to: parsed[ToolDeclaration.newLeader])
        printLeader(LeaderOutput(id: leader.id, name: leader.name, url: leader.clientURL, epoch: leader.epoch))
        let voters = (try? await client.cluster())?.members.filter { $0.role == "voter" } ?? []
        if let own = voters.first(where: { $0.id == leader.id })?.priority,
            let preferred = voters.first(where: { $0.priority ?? 0 > own })
        {
            note("\(preferred.name) has a higher priority, so the lead may return to it; see 'concord member priority'")
        }
        return .success
    }

    private func printLeader(_ leader: LeaderOutput) {
        if isJSON {
            console.print(ToolJSON.text(of: leader))
        } else {
            let words =
                [Tool.sanitized(leader.name), leader.id, leader.url ?? "-"]
                + (leader.epoch.map { ["epoch \($0)"] } ?? [])
            console.print(words.joined(separator: "  "))
        }
    }
}

private struct LeaderOutput: Encodable {
    var id: String
    var name: String
    var url: String?
    /// The new leader's epoch. Only `leader move` sets it.
    var epoch: UInt64?
}

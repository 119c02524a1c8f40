import ConcordAPI
import ConcordClient
import ConcordCommandLine
import ConcordModel

extension ToolDeclaration {
    static let followsSource = Switch(
        "follow", help: "Follow the source's changes until the line 'finish' is read from standard input.")
    static let finishFile = OptionalFlag(
        "finish-file", .path(), help: "Follow the source's changes until this file is created. It may say 'force'.")
    static let forcesMove = Switch(
        "force", help: "Finish although programs still hold locks at the source, or have just written there.")
    static let keepsSourceOpen = Switch(
        "keep-source-open", help: "Leave the source and its locks as they are, as for a rehearsal.")
    static let undoesStrays = Switch(
        "overwrite", help: "Undo what programs have written to the target before this run.")
    static let allowsOpenTarget = Switch(
        "allow-unauthenticated", help: "Copy a cluster that has access control to a target that anybody can read.")
    static let endsDespiteAgents = Switch(
        "force", help: "End it although agents pass their requests for Consul's keys on to Consul.")
    static let moveID = Argument("ID", .text.named("ID"), help: "The move's id, as 'moves list' shows it.")

    static let moves = CommandDeclaration(
        "moves", summary: "Shows the imports and exports that hold keys, and ends one.",
        subcommands: [
            CommandDeclaration(
                "list", summary: "Lists the moves from and to etcd, ZooKeeper and Consul.",
                examples: [.init("moves list", "See why writes are refused")]),
            CommandDeclaration(
                "end", summary: "Forgets a move, so that programs can write its keys here.",
                discussion: """
                    The keys stay as they are: incomplete after an unfinished import, and outdated after an export. A \
                    command that still runs the move stops.
                    """,
                arguments: [moveID], flags: [endsDespiteAgents],
                examples: [.init("moves end 5c0ffee5", "Open the keys again after an export")]),
        ])
}

extension Tool {
    var followsSource: Bool { parsed[ToolDeclaration.followsSource] || parsed[ToolDeclaration.finishFile] != nil }
    var keepsSourceOpen: Bool { parsed[ToolDeclaration.keepsSourceOpen] }

    func manageMoves() async throws(ConcordError) -> ExitCode {
        let list = try await request(MoveListDocument.self, "GET", "/v1/moves")
        let moves = list.moves.compactMap { try? $0.operation().move }
        guard parsed.command.last == "list" else { return try await end(among: moves) }
        guard !isJSON else {
            console.print(ToolJSON.text(of: list))
            return .success
        }
        var table = TextTable([
            ("ID", .left), ("COMMAND", .left), ("STAGE", .left), ("KEYS", .left), ("WRITES", .left),
            ("REPORTED", .left),
            ("OTHER SIDE", .left),
        ])
        for move in moves {
            table.append(
                [
                    move.name, move.command, "\(move.stage)", move.prefixes.map(\.text).joined(separator: ","),
                    move.holdsKeys ? "refused" : "allowed", Tool.time(move.reportedAt),
                    move.peers.joined(separator: ","),
                ].map(Tool.sanitized))
        }
        console.write([UInt8](table.text(console.style).utf8))
        return .success
    }

    private func end(among moves: [Move]) async throws(ConcordError) -> ExitCode {
        guard var move = moves.first(where: { $0.name == parsed[ToolDeclaration.moveID].lowercased() }) else {
            throw ConcordError(.notFound, detail: "no move has this id; see 'concord moves list'")
        }
        if move.scope == .consul, Passage(move) == .pass, !parsed[ToolDeclaration.endsDespiteAgents] {
            let machines = try await request(MachineListDocument.self, "GET", "/v1/machines").machines
            if let machine = machines.first(where: { $0.status == "alive" && $0.departure == nil }) {
                return fail(
                    "the agent of \(Tool.sanitized(machine.name)) takes its keys from Consul, and would turn to the copy here, which "
                        + "Consul's machines do not see; take the machines back first, or use --force")
            }
        }
        // The highest run of its process takes the place of any that is reported meanwhile.
        move.run |= 0xFFFF_FFFF
        move.stage = .ended
        let body = JSONDocument.encode(MoveDocument(MoveOperation(move)))
        let ended = try await request(MoveDocument.self, "PUT", "/v1/moves", body: body)
        console.print(
            isJSON
                ? ToolJSON.text(of: ended) : "Ended the move. Programs can write \(Tool.sanitized(move.subject)) here.")
        return .success
    }
}

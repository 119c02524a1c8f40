import ConcordAPI
import ConcordClient
import ConcordCommandLine

extension ToolDeclaration {
    static let guardingLock = OptionalFlag(
        "lock", .text.named("LOCK"), help: "Allow only the holder of this lock to write at or below PATH.")
    static let removesGuard = Switch("remove", help: "Remove the guard.")

    static let guardPath = CommandDeclaration(
        "guard", summary: "Restricts writes below a path to a lock's holder, or shows the current guard.",
        discussion: "A guard covers the node and its subtree, and remains in place if the node is deleted.",
        arguments: [path], flags: [guardingLock, removesGuard, fencingTokens],
        examples: [
            .init("guard /billing --lock /billing", "Require the fencing token of the lock /billing for writes"),
            .init("guard /billing", "Show the guard"),
            .init("guard /billing --remove", "Remove the guard (requires holding the lock)"),
        ])

    static let guardsPrefix = OptionalArgument(
        "PATH", .text.named("PATH"), help: "List only the guards at and below this path.")

    static let guards = CommandDeclaration(
        "guards", summary: "Lists the guards, each with its lock.", arguments: [guardsPrefix],
        examples: [.init("guards", "Show all guards"), .init("guards /billing", "Show those at and below /billing")])
}

extension Tool {
    func changeGuard() async throws(ConcordError) -> ExitCode {
        let path = parsed[ToolDeclaration.path]
        let rule: GuardRule
        switch (parsed[ToolDeclaration.guardingLock], parsed[ToolDeclaration.removesGuard]) {
        case (.some, true):
            let error = UsageError(command: "concord guard", .rule("'--lock' and '--remove' cannot be combined"))
            console.writeError(error.text)
            return .usage
        case (let lock?, false): rule = try await client.guardPath(path, by: lock)
        case (nil, let removes):
            guard let found = try await client.guardRule(of: path) else {
                let code = fail("\(path) itself has no guard; 'concord guards' lists all")
                // Removal is idempotent, so a missing guard counts as success.
                return removes ? .success : code
            }
            rule = found
            if removes { try await removeGuard(of: path) }
        }
        if isJSON {
            console.print(ToolJSON.text(of: GuardOutput(path: rule.path, lock: rule.lock, revision: rule.revision)))
        } else {
            console.print("\(Tool.sanitized(rule.path))  lock \(Tool.sanitized(rule.lock))  revision \(rule.revision)")
        }
        return .success
    }

    func listGuards() async throws(ConcordError) -> ExitCode {
        let rules = try await client.guardRules(below: parsed[ToolDeclaration.guardsPrefix] ?? "/")
        guard !isJSON else {
            let guards = rules.map { GuardOutput(path: $0.path, lock: $0.lock, revision: $0.revision) }
            console.print(ToolJSON.text(of: ["guards": guards]))
            return .success
        }
        var table = TextTable([("PATH", .left), ("LOCK", .left)])
        for rule in rules { table.append([rule.path, rule.lock].map(Tool.sanitized)) }
        console.write([UInt8](table.text(console.style).utf8))
        return .success
    }

    private func removeGuard(of path: String) async throws(ConcordError) {
        let target = "/v1/guards" + String(decoding: NodePath.percentEncode([UInt8](path.utf8)), as: UTF8.self)
        do throws(ConcordError) {
            // The response has the same shape as a lock release.
            _ = try await request(LockReleaseDocument.self, "DELETE", target)
        } catch {
            // The guard was already removed by another client.
            guard error.code == .notFound else { throw error }
        }
    }
}

private struct GuardOutput: Encodable {
    var path: String
    var lock: String
    var revision: UInt64
}

import ConcordClient
import ConcordCommandLine
import ConcordText

// The `concord member` commands, which show and change the cluster's membership.

struct MemberOutput: Encodable {
    struct Member: Encodable {
        var id: String
        var name: String
        var role: String
        var observer: Bool?
        var priority: Int?
        var leader: Bool
        var peer: String
        var url: String?
        var lag: UInt64?
        var build: String?
        /// The highest feature level that the member supports, capped by its `--feature-level-max`.
        var featureLevel: Int?
        /// `ready`, or what is wrong.
        var state: String
        var silentMilliseconds: UInt64?

        private enum CodingKeys: String, CodingKey {
            case id, name, role, observer, priority, leader, peer, url, lag, build, state
            case silentMilliseconds = "silent_ms"
            case featureLevel = "feature_level"
        }
    }

    struct Change: Encodable {
        var number: UInt64
        var add: [String]
        var remove: [String]
        var cancelled: Bool
        var waitsFor: String

        private enum CodingKeys: String, CodingKey {
            case number, add, remove, cancelled
            case waitsFor = "waits_for"
        }
    }

    var cluster: String
    /// The cluster's active feature level.
    var featureLevel: Int?
    var members: [Member]
    var change: Change?

    private enum CodingKeys: String, CodingKey {
        case cluster, members, change
        case featureLevel = "feature_level"
    }
}

struct ChangeOutput: Encodable {
    var change: UInt64
    /// True if the change completed, false if it was cancelled. Only set with `--wait`.
    var done: Bool?
}

/// The requested membership change, used to distinguish completion from cancellation.
private enum RequestedChange: Equatable {
    case adding(String)
    case removing(String)
    case assigning(String, isObserver: Bool)
    case cancelling

    /// Whether `members` reflects the change.
    func isDone(in members: [ClusterStatus.Member]) -> Bool {
        switch self {
        case .adding(let id): members.contains { $0.id == id.lowercased() }
        case .removing(let id): !members.contains { $0.id == id.lowercased() }
        case .assigning(let id, let isObserver): members.contains { $0.id == id && $0.isObserver == isObserver }
        case .cancelling: true
        }
    }
}

extension Tool {
    func member() async throws(ConcordError) -> ExitCode {
        switch parsed.command.last {
        case "list": return try await listMembers()
        case "add":
            let new = NewMember(
                id: parsed[ToolDeclaration.memberID], name: parsed[ToolDeclaration.memberName],
                peerAddress: parsed[ToolDeclaration.peer].description)
            return try await reportChange(try await client.changeMembers(adding: [new]), .adding(new.id))
        case "remove", "promote", "demote", "priority":
            return try await changeMember(parsed[ToolDeclaration.memberToChange])
        case "cancel": return try await reportChange(try await client.cancelMemberChange(), .cancelling)
        default: preconditionFailure("a declared command has no implementation")
        }
    }

    private func listMembers() async throws(ConcordError) -> ExitCode {
        let cluster = try await client.cluster()
        let conditions = await conditions(of: cluster, asksSilent: false)
        defer { warn(about: conditions) }
        if isJSON {
            console.print(ToolJSON.text(of: MemberOutput(cluster, conditions)))
            return .success
        }
        var table = TextTable([
            ("ID", .left), ("NAME", .left), ("ROLE", .left), ("PEER", .left), ("URL", .left), ("LAG", .right),
            ("BUILD", .left), ("LEVEL", .right), ("STATE", .left),
        ])
        for condition in conditions {
            let member = condition.member
            let cells: [String] = [
                member.id, member.name, member.isLeader ? "leader" : member.shownRole, member.peerAddress,
                member.clientURL ?? "?", condition.shownLag.map { "\($0)" } ?? "-", member.build ?? "?",
                member.featureLevel.map { "\($0)" } ?? "-", condition.state,
            ]
            table.append(cells.map(Tool.sanitized), lastCell: condition.trouble == nil ? nil : .red)
        }
        console.write([UInt8](table.text(console.style).utf8))
        if Set(cluster.members.map(\.priority)).count > 1 {
            let priorities = cluster.members.map { "\(Tool.sanitized($0.name))=\($0.priority ?? 0)" }
            console.print("priorities: \(priorities.sorted().joined(separator: " "))")
        }
        if let change = cluster.change {
            console.print("change \(change.number): waits for \(Tool.sanitized(change.waitsFor))")
        }
        return .success
    }

    /// Changes the member with this id, or with this name if the name is unique.
    private func changeMember(_ idOrName: String) async throws(ConcordError) -> ExitCode {
        let members = try await client.cluster().members
        let named = members.first { $0.id == idOrName }.map { [$0] } ?? members.filter { $0.name == idOrName }
        guard let one = named.first else {
            let known = members.map { "\($0.name) (\($0.id))" }.joined(separator: ", ")
            return fail("there is no member '\(idOrName)'; the members are \(known)")
        }
        guard named.count == 1 else {
            return fail(
                "\(named.count) members are named '\(idOrName)'; specify one by id: "
                    + named.map(\.id).joined(separator: ", "))
        }
        switch parsed.command.last {
        case "promote":
            return try await reportChange(
                try await client.assignMembers(voters: [one.id]), .assigning(one.id, isObserver: false))
        case "demote":
            return try await reportChange(
                try await client.assignMembers(observers: [one.id]), .assigning(one.id, isObserver: true))
        case "priority":
            let number = try await client.assignMembers(priorities: [one.id: parsed[ToolDeclaration.priority]])
            console.print(
                isJSON ? ToolJSON.text(of: ChangeOutput(change: number, done: true)) : "change \(number) is done")
            return .success
        default: return try await reportChange(try await client.changeMembers(removing: [one.id]), .removing(one.id))
        }
    }

    /// Prints the change's number. With `--wait`, first waits for the change to finish and then checks the membership,
    /// because another client may have cancelled the change.
    private func reportChange(_ number: UInt64, _ requested: RequestedChange) async throws(ConcordError) -> ExitCode {
        guard parsed[ToolDeclaration.wait] else {
            let state =
                requested == .cancelling ? "cancelled" : "under way; 'concord member list' shows what it waits for"
            console.print(isJSON ? ToolJSON.text(of: ChangeOutput(change: number)) : "change \(number) is \(state)")
            return .success
        }
        var progress = ProgressLine(isShown: console.errorIsTerminal)
        var members: [ClusterStatus.Member]
        var rounds = 0
        while true {
            let cluster = try await client.cluster()
            members = cluster.members
            guard let change = cluster.change, change.number == number else { break }
            rounds += 1
            if rounds == 10, !console.errorIsTerminal { note("change \(number) waits for \(change.waitsFor)") }
            progress.show("change \(number) waits for \(Tool.sanitized(change.waitsFor))")
            do {
                try await Task.sleep(for: .milliseconds(200))
            } catch {
                progress.clear()
                return fail("stopped waiting; change \(number) is still in progress")
            }
        }
        progress.clear()
        let isDone = requested.isDone(in: members)
        if isJSON { console.print(ToolJSON.text(of: ChangeOutput(change: number, done: isDone))) }
        guard isDone else { return fail("change \(number) was cancelled") }
        if !isJSON { console.print("change \(number) is \(requested == .cancelling ? "cancelled" : "done")") }
        return .success
    }
}

extension ClusterStatus.Member {
    var shownRole: String { isObserver ? "observer" : role }
}

extension MemberOutput {
    init(_ status: ClusterStatus, _ conditions: [MemberStanding]) {
        self.init(
            cluster: status.id, featureLevel: status.featureLevel,
            members: conditions.map { condition in
                let one = condition.member
                return Member(
                    id: one.id, name: one.name, role: one.role, observer: one.isObserver ? true : nil,
                    priority: one.priority, leader: one.isLeader, peer: one.peerAddress,
                    url: one.clientURL, lag: one.lag, build: one.build, featureLevel: one.featureLevel,
                    state: condition.state, silentMilliseconds: one.silentMilliseconds)
            },
            change: status.change.map {
                Change(
                    number: $0.number, add: $0.adding.map(\.id), remove: $0.removing, cancelled: $0.isCancelled,
                    waitsFor: $0.waitsFor)
            })
    }
}

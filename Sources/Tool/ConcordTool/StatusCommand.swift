import ConcordClient
import ConcordCommandLine

extension Tool {
    /// Fetches the member list and then each member's status. Without a leader, queries the configured endpoints
    /// instead. Endpoints of a different cluster are shown too, because clients with the same endpoints may reach them.
    func status() async throws(ConcordError) -> ExitCode {
        var output = StatusOutput(cluster: nil, leader: nil, members: [])
        var failure: ConcordError?
        var conditions: [MemberStanding] = []
        do throws(ConcordError) {
            let cluster = try await client.cluster()
            output.cluster = cluster.id
            output.leader = cluster.leader
            output.featureLevel = cluster.featureLevel
            conditions = await self.conditions(of: cluster, asksSilent: true)
            output.members = conditions.map(row(of:))
            await addForeignMembers(to: &output)
        } catch {
            failure = error
            for endpoint in client.endpoints { output.members.append(await row(at: endpoint)) }
            // Any member that responded reports a term, even if it is not ready. Give up only if none responded.
            if output.members.allSatisfy({ $0.term == nil }) { throw error }
        }
        if isJSON {
            console.print(ToolJSON.text(of: output))
        } else {
            printTable(output)
        }
        warn(about: conditions)
        if let failure {
            console.writeError("concord status: \(Tool.sanitized(failure.description))\n")
        }
        if let splitWarning = splitWarning(of: output) {
            console.writeError("concord status: \(splitWarning)\n")
            return .failure
        }
        if failure != nil { return .failure }
        return output.leader == nil ? .failure : .success
    }

    private func row(of condition: MemberStanding) -> StatusOutput.Member {
        let member = condition.member
        var row = StatusOutput.Member(
            id: member.id, name: member.name, url: member.clientURL, role: member.shownRole, leader: member.isLeader,
            ready: false, lag: member.lag, build: member.build, featureLevel: member.featureLevel)
        row.silentMilliseconds = member.silentMilliseconds
        row.isSilent = condition.isSilent
        switch condition.answer {
        case nil: row.error = "its address is not known"
        case .failure(let error): row.error = error.code.rawValue
        case .success(let status): fill(&row, with: status)
        }
        if row.error == nil, let trouble = condition.trouble {
            row.error = trouble
            row.ready = false
        }
        return row
    }

    private func row(at endpoint: ConcordEndpoint) async -> StatusOutput.Member {
        var row = StatusOutput.Member(url: endpoint.description, leader: false, ready: false)
        do throws(ConcordError) {
            fill(&row, with: try await client.status(of: endpoint))
        } catch {
            row.error = error.code.rawValue
        }
        return row
    }

    /// Adds a row for each endpoint that belongs to a different cluster.
    private func addForeignMembers(to output: inout StatusOutput) async {
        for endpoint in client.endpoints where !output.members.contains(where: { $0.url == endpoint.description }) {
            let row = await row(at: endpoint)
            guard let cluster = row.cluster, cluster != output.cluster else { continue }
            output.members.append(row)
        }
    }

    /// Returns a warning if the members belong to more than one cluster.
    private func splitWarning(of output: StatusOutput) -> String? {
        var clusters: [(id: String, members: [String])] = []
        for member in output.members {
            guard let id = member.cluster else { continue }
            let name = Tool.sanitized(member.name ?? member.url ?? "?")
            if let position = clusters.firstIndex(where: { $0.id == id }) {
                clusters[position].members.append(name)
            } else {
                clusters.append((id, [name]))
            }
        }
        guard clusters.count > 1 else { return nil }
        let parts = clusters.map { "\($0.members.joined(separator: ", ")) to \($0.id)" }.joined(separator: "; ")
        return
            "these members belong to different clusters: \(parts). They do not share data: stop the members "
            + "of the wrong cluster and rejoin them with empty data directories"
    }

    private func fill(_ row: inout StatusOutput.Member, with status: MemberStatus) {
        row.id = status.member
        row.name = status.name
        row.cluster = status.cluster
        row.role = row.role == "voter" || row.role == nil ? status.role : row.role
        row.ready = status.isReady
        row.usage = StateUsage(status)
        row.term = status.term
        row.revision = status.position.revision
        row.epoch = status.position.epoch
        row.build = status.build
        row.anonymousWrites = status.acceptsAnonymousWrites
        if !status.isReady { row.error = status.reason }
    }

    private func printTable(_ output: StatusOutput) {
        var table = TextTable([
            ("NAME", .left), ("ROLE", .left), ("URL", .left), ("TERM", .right), ("REVISION", .right),
            ("EPOCH", .right), ("LAG", .right), ("BUILD", .left), ("LEVEL", .right), ("STATE", .left),
        ])
        for member in output.members {
            let isForeign = member.cluster != nil && output.cluster != nil && member.cluster != output.cluster
            let cells: [String] = [
                member.name ?? "?", member.leader ? "leader" : member.role ?? "?", member.url ?? "?",
                Tool.number(member.term), Tool.number(member.revision), Tool.number(member.epoch),
                Tool.number(member.isSilent ? nil : member.lag), member.build ?? "?", Tool.number(member.featureLevel),
                isForeign ? "other cluster" : member.error ?? (member.ready ? "ready" : "not ready"),
            ]
            table.append(cells.map(Tool.sanitized), lastCell: cells.last == "ready" ? .green : .red)
        }
        let level = output.featureLevel.map { ", feature level \($0)" } ?? ""
        let heading = output.cluster.map { "cluster \($0)\(level)\n" } ?? ""
        let usage = output.members.first(where: \.leader)?.usage ?? output.members.compactMap(\.usage).first
        let isOpen = output.members.contains { $0.anonymousWrites == true }
        let access = isOpen ? "access: open; whoever reaches a client port can write without a token\n" : ""
        let footer = access + (usage?.line ?? "")
        // A second write could find the pipe closed by `head -n 1`.
        console.write([UInt8]((heading + table.text(console.style) + footer).utf8))
    }

    private static func number(_ value: (some BinaryInteger)?) -> String { value.map { "\($0)" } ?? "-" }
}

/// Kills, pauses or cuts off one agent, or most of them at once.
struct AgentNemesis: Nemesis {
    let fault: AgentSite.Fault

    func strike(_ context: FaultContext, _ random: inout RunRandom) -> InjectedFault? {
        guard let site = context.agents else { return nil }
        let count = random.oneIn(2) ? 1 : AgentSite.count - random.below(2)
        let agents = (0..<AgentSite.count).shuffled(using: &random).prefix(count).sorted()
        let heldBefore = site.heldCount(of: agents)
        let running = site.inject(fault, into: agents)
        // Another fault may kill a paused agent, so its state is read now.
        if fault == .pause { eventually(within: .milliseconds(200)) { agents.count(where: site.isStopped) >= running } }
        let stopped = agents.count(where: site.isStopped)
        return InjectedFault(
            members: [], description: "agent-\(fault.rawValue): \(agents.map(AgentSite.name).joined(separator: ", "))",
            // The short ones end within the TTL, and the long ones last until an unlisting would be overdue.
            duration: random.duration(random.oneIn(4) ? 0...1.2 : 5.5...7), conditions: FaultConditions(),
            heal: {
                try site.heal(fault, of: agents)
                return switch fault {
                case .kill: evidence("processes ended", running)
                case .pause: evidence("processes seen stopped", stopped)
                case .cut: evidence("connections cut off", site.heldCount(of: agents) - heldBefore)
                }
            })
    }
}

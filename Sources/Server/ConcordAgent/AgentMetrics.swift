internal import ConcordAgentCore
internal import ConcordDNS
internal import ConcordGateway
internal import ConcordLinux

/// An agent's own `/metrics`, which needs no member.
struct AgentMetrics {
    private let startSeconds = SystemClock.wallMilliseconds() / 1000
    private var dnsResponses: [DNSCode: UInt64] = [:]

    mutating func count(_ response: DNSResponse) { dnsResponses[response.code, default: 0] += 1 }

    func response(of requests: CallerRequests) -> ServiceResponse {
        let (agent, standing) = (requests.agent, requests.agent.loop.standing)
        var page = MetricsText()
        page.begin(.gauge, "concord_agent_info", "This agent's identity.")
        page.sample(1, [("name", agent.configuration.name), ("build", agent.configuration.build)])
        page.add(.gauge, "concord_agent_attached", agent.isReady ? 1 : 0, "Whether /readyz succeeds.")
        page.add(
            .gauge, "concord_agent_cut_off", requests.link.roster.awaySince == nil ? 0 : 1,
            "Whether no member with a leader answers.")
        page.add(
            .gauge, "concord_agent_token_refused", standing.isTokenRefused ? 1 : 0,
            "Whether the members refuse the agent's own token.")
        page.add(.gauge, "concord_agent_faults", standing.faultsCount, "What is wrong with its files and settings.")
        page.add(.gauge, "concord_agent_connections", requests.ports.connectionsCount, "Connections of callers.")
        page.add(.gauge, "concord_agent_connections_limit", requests.ports.connectionsMax, "Their limit.")
        page.add(.gauge, "concord_agent_waits", requests.waitsCount, "Requests that wait for a change or a lock.")
        page.add(
            .counter, "concord_agent_stale_answers_total", requests.lookups.staleCount,
            "Lookups that were answered while the cluster was away.")
        page.begin(.counter, "concord_agent_dns_queries_total", "DNS responses by code.")
        for code in DNSCode.allCases { page.sample(dnsResponses[code] ?? 0, [("code", code.name)]) }
        page.add(.counter, "process_cpu_seconds_total", Double(SystemClock.processTimeNanoseconds()) / 1e9, "CPU time.")
        page.add(.gauge, "process_resident_memory_bytes", ProcessEnvironment.residentBytes, "Resident memory.")
        page.add(.gauge, "process_start_time_seconds", startSeconds, "The Unix time of this agent's start.")
        return ServiceResponse(
            status: 200, headers: Array("Content-Type: text/plain; version=0.0.4; charset=utf-8\r\n".utf8),
            body: Array(page.text.utf8))
    }
}

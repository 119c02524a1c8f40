package import ConcordReplica

/// The warnings and errors of a member's log that still hold. Every such line is a fault unless `treatment(of:)` says
/// otherwise, so the doctor shows a new event without being told of it.
///
/// It holds one line of each event, and events are literals, so its size is bounded.
package struct LoggedFaults: Sendable {
    private enum Treatment {
        /// It is logged again every ten seconds while it lasts, so it has ended when the lines stop.
        case repeated
        /// It lasts until `resolve` is called, or the member stops.
        case lasting
        case omitted
    }

    private struct Line {
        var severity: MemberFault.Severity
        var fields: [(name: String, value: String)]
        var loggedAt: UInt64
        var isLasting: Bool
    }

    /// The events that the doctor finds in the present state, and the findings under which it shows them.
    package static let restated: [String: [String]] = [
        "no_leader": ["no_leader"], "states_divided": ["states_divided"], "state_diverged": ["member_diverged"],
        "disk_full": ["disk_full"], "state_nearly_full": ["state_full"], "open_to_anyone": ["open_cluster"],
        "certificate_expires": ["certificate_expires"], "peer_unreachable": ["member_down"],
        "member_stalled": ["member_stuck"], "join_waits": ["not_formed", "membership_changing"],
    ]

    /// The events whose own advice is a whole cure. The cause of any other lies where no command can mend it.
    private static let curable = [
        "accept_failed", "allowed_host_ignored", "audit_log_failed", "cluster_list_differs", "directory_removed",
        "name_ignored", "plaintext_accepted", "previous_secret_accepted", "probes_not_allowed", "tls_reload_failed",
        "unknown_variable",
    ]

    private var lines: [String: Line] = [:]

    package init() {}

    private static func treatment(of event: String) -> (Treatment, isNotice: Bool) {
        switch event {
        case "audit_log_failed", "tls_reload_failed", "certificate_unusable", "directory_removed",
            "entries_lost_everywhere", "probes_not_allowed", "cluster_list_differs":
            (.lasting, false)
        // These settings do no harm yet.
        case "unknown_variable", "allowed_host_ignored", "name_ignored", "previous_secret_accepted",
            "plaintext_accepted", "secret_has_invisible_bytes", "copy_on_write_disk":
            (.lasting, true)
        // Any stranger can cause the first three, and the cluster mends the others. Harm to a link has its own finding.
        case "peer_refused", "peer_handshake_timeout", "peer_connections_exhausted", "leader_limps", "leadership_stays":
            (.repeated, true)
        // These tell of one request or moment.
        case "slow_request", "slow_turn", "backup_cut", "registration_refused", "login_refused", "recovered":
            (.omitted, false)
        // A sound member may start with these.
        case "debug_build", "formed_alone", "peer_address_differs", "cluster_flag_ignored", "few_open_files_allowed":
            (.omitted, false)
        // The first comes from the doctor, and every member measures the second.
        case "finding", "disk_hangs": (.omitted, false)
        default: (restated[event] == nil ? .repeated : .omitted, false)
        }
    }

    package mutating func note(
        _ event: String, isError: Bool, fields: @autoclosure () -> [(name: String, value: String)], now: UInt64
    ) {
        let (treatment, isNotice) = LoggedFaults.treatment(of: event)
        guard treatment != .omitted else { return }
        lines[event] = Line(
            severity: isNotice ? .notice : isError ? .error : .warning, fields: fields(), loggedAt: now,
            isLasting: treatment == .lasting)
    }

    /// Ends a lasting fault. It is still shown for as long as any other line.
    package mutating func resolve(_ event: String) { lines[event]?.isLasting = false }

    package func faults(of member: String, now: UInt64) -> [MemberFault] {
        let present = lines.filter { $1.isLasting || now < $1.loggedAt + DiagnosisLimits.loggedFaultMilliseconds }
        return present.sorted { $0.key < $1.key }.map { event, line in
            func field(_ name: String) -> String? { line.fields.first { $0.name == name }?.value }
            let facts = line.fields.filter { !["reason", "advice", "repeated"].contains($0.name) }
                .map { "\($0.name) \($0.value)" }
            let details =
                (facts.isEmpty ? "" : " (\(facts.joined(separator: ", ")))") + (field("reason").map { ": \($0)" } ?? "")
            let advice = field("advice").map { "\($0.prefix(1).uppercased())\($0.dropFirst()). " } ?? ""
            let referral = LoggedFaults.curable.contains(event) ? "See" : "Only a person can find the cause: see"
            return MemberFault(
                event, line.severity, subject: member, "\(member) has logged \(event)\(details).",
                advice: advice + "\(referral) docs/reference/operations.md#log-events.")
        }
    }
}

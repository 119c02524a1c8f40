internal import ConcordAPI
internal import ConcordCommandLine

// The flag for health checks.

extension ServerFlags {
    /// The text is parsed later, so that the error can name the faulty entry.
    static let probeAllow = OptionalFlag(
        "probe-allow", environment: "CONCORD_PROBE_ALLOW",
        ValueParser<String>(placeholder: "CIDR[:PORTS],…", expectation: "a list of networks", isRepeatable: true) {
            $0
        },
        help: "the networks that health checks may probe, such as 10.0.0.0/8:80+8000-8999,fd00::/8, the same on every "
            + "member; none by default")

    static func probeAllowList(from arguments: ParsedArguments) throws(UsageError) -> ProbeAllowList {
        do throws(ProbeAllowList.ParseError) {
            return try ProbeAllowList(parsing: arguments[probeAllow] ?? "")
        } catch {
            throw usageError("in --probe-allow, \(error)")
        }
    }
}

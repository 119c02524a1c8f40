/// The statuses that a registration gives its checks until their first results.
package enum InitialStatuses {
    /// Returns a registration of either form whose checks start as failing. A check that is only reported, without a TTL,
    /// keeps its status, since its program may never speak again.
    /// - Parameter isCheck: whether the body is a single check instead of a service.
    /// - Parameter commands: the names of the checks to which the agent itself reports.
    package static func removed(from body: [UInt8], isCheck: Bool, commands: [String] = []) -> [UInt8] {
        guard let registration = try? FileValue(json: body), registration.isObject else { return body }
        guard !isCheck else { return withoutStatus(registration, commands).json }
        let members = registration.members.map { name, value -> FileValue.Member in
            (name, ["check", "checks"].contains(FileValue.key(name)) ? withoutStatus(value, commands) : value)
        }
        return FileValue(.object(members)).json
    }

    private static func withoutStatus(_ checks: FileValue, _ commands: [String]) -> FileValue {
        if case .list(let elements) = checks.content {
            return FileValue(.list(elements.map { withoutStatus($0, commands) }))
        }
        guard checks.isObject else { return checks }
        guard case .literal("true") = checks["report"]?.content, checks["ttl"]?.isNull ?? true,
            !commands.contains(checks["name"]?.text ?? "")
        else {
            return checks.without("status")
        }
        return checks
    }
}

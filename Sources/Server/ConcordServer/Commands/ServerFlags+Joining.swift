internal import ConcordCommandLine
internal import ConcordDrivers
internal import ConcordRaft

extension ServerFlags {
    static let observer = Switch(
        "observer", environment: "CONCORD_OBSERVER",
        help: "with --join: serve clients without a vote; later, 'concord member promote' and 'demote' change that")
    static let replace = OptionalFlag(
        "replace", environment: "CONCORD_REPLACE", memberIdentifier,
        help: "with --join: take the place, role and priority of the member with this id, which is thereby removed")

    private static let memberIdentifier = ValueParser<MemberID>(
        placeholder: "ID", expectation: "a member's id of 32 hexadecimal digits, as 'concord member list' shows it"
    ) { text in
        clusterIdentifier.parse(text).map { MemberID($0.rawValue) }
    }

    /// Without `--join`, an empty directory would form a cluster of its own.
    static func place(from arguments: ParsedArguments) throws(UsageError) -> JoinPlace {
        let place = JoinPlace(isObserver: arguments[observer], predecessor: arguments[replace])
        guard place == JoinPlace() || arguments[join] != nil || belongsToCluster(arguments[data]) else {
            throw usageError(
                "--\(place.isObserver ? "observer" : "replace") needs --join with the URL of a running member")
        }
        return place
    }
}

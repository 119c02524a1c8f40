import ConcordRaft

/// Where the members of a cluster are. They are dealt out to the sites in turn.
package struct DistanceLayout: Sendable {
    /// The round trip within a site, in microseconds. It also separates a client from its member.
    package static let localRoundTrip: UInt64 = 200
    /// Each message takes up to this many percent longer than half a round trip.
    package static let jitterPercent: UInt64 = 10
    /// The duration of a write with its fdatasync, in microseconds, as on an NVMe disk with power-loss protection.
    package static let sync: ClosedRange<UInt64> = 100...300

    package static let oneSite = DistanceLayout(name: "one site", sitesCount: 1, roundTrips: [])
    package static let threeZones = DistanceLayout(name: "three zones", sitesCount: 3, roundTrips: [1500, 1500, 1500])
    package static let threeContinents = DistanceLayout(
        name: "three continents", sitesCount: 3, roundTrips: [80_000, 140_000, 200_000])
    package static let all = [oneSite, threeZones, threeContinents]

    package let name: String
    let sitesCount: Int
    /// The round trips between the sites 0 and 1, 0 and 2, and 1 and 2, in microseconds.
    package let roundTrips: [UInt64]

    /// The default, or ten times the longest round trip if that is more, as `docs/reference/operations.md` advises.
    package var electionTimeoutMilliseconds: UInt64 {
        max(RaftSettings().electionTimeoutMilliseconds, 10 * (roundTrips.max() ?? 0) / 1000)
    }

    package var heartbeatMilliseconds: UInt64 { RaftSettings().heartbeatMilliseconds }

    /// Returns the round trip between two members without jitter, in microseconds.
    package func roundTrip(_ one: Int, _ other: Int) -> UInt64 {
        let sites = (one % sitesCount, other % sitesCount)
        return sites.0 == sites.1 ? DistanceLayout.localRoundTrip : roundTrips[sites.0 + sites.1 - 1]
    }
}

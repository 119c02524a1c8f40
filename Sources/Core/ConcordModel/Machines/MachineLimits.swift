/// The limits of the machines that agents stand for. See docs/internals/decisions/0055.
package enum MachineLimits {
    package static let featureLevel: UInt16 = 5
    /// From here on, machines have identities and departures, and own their instances.
    package static let ownersFeatureLevel: UInt16 = 6
    /// From here on, agents tell of themselves, and bear witness.
    package static let witnessesFeatureLevel: UInt16 = 7

    /// The leader looks at all of them in one turn when it must judge a silent one.
    package static let machinesMax: UInt64 = 10_000
    /// That of a host's name.
    package static let nameBytesMax = 253
    /// A machine's metadata as JSON. Consul's API repeats it with each instance, and allows as many entries.
    package static let metadataBytesMax = 4096
    package static let metadataEntriesMax = 64
    /// With it, a dead machine is unlisted within 15 s, and three renewals may be lost.
    package static let defaultTTLMilliseconds: UInt64 = 10_000
    /// The lease of a longer one would write to the log whenever its deadline is near.
    package static let ttlMilliseconds: ClosedRange<UInt64> = 1000...ModelLimits.shortLeaseMillisecondsMax
    /// A machine that stays silent for three days is forgotten with its instances, as in Consul.
    package static let forgottenMilliseconds: UInt64 = 259_200_000
    /// They all end in the entry that ends their machine's lease.
    package static let sessionsMax: UInt64 = 1000
    /// The changes of status in one report of an agent, and likewise the instances that it has checked.
    package static let reportsMax = 100
    /// What an agent tells of itself, as JSON.
    package static let conditionBytesMax = 4096
    /// The machines that one agent watches. If a third of a fleet survives, all but one in 200 of the others have a witness.
    package static let neighboursMax = 16
    /// The ports of each that it tries, and the instances among which they are sought.
    package static let neighbourPortsMax = 3
    package static let neighbourInstancesMax = 8
}

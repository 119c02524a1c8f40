/// A kind of fault. Each seed enables only a random subset, so that rare combinations occur and a failure involves few
/// kinds (swarm testing, Groce et al. 2012).
package enum FaultClass: String, CaseIterable, Sendable, Comparable {
    // The network.
    case loss
    case duplication
    /// Long and uneven delays, so that messages overtake each other.
    case delay
    /// Some directed links drop all messages, causing one-way and partial partitions.
    case partition
    /// One member is isolated or the cluster is split in two, sometimes with a member that reaches both sides.
    case isolation
    case slowLink
    /// Connections between live members break and lose the messages in flight.
    case closedConnection

    // The disk.
    /// One write or fsync fails with EIO.
    case diskError
    case diskFull
    case slowDisk
    /// Disk operations block for seconds.
    case hungDisk
    /// A bit of durable data flips while the member is down, or sectors of its last log write are zeroed.
    case bitRot

    // Processes.
    case kill
    /// Unsynced writes are lost, kept, torn or reordered.
    case powerCut
    case powerCutOfAll
    /// A kill or power cut interrupts a disk operation, possibly during startup.
    case crashInDiskOperation
    /// The member steps down as on SIGTERM and usually exits soon after.
    case plannedStop
    /// A leadership transfer is requested, sometimes to a member that cannot take over.
    case transfer
    /// The data directory is emptied.
    case wipe

    // Memory.
    /// A bit flips in one member's state, or the member applies one command differently from its peers.
    case badMemory

    // Members.
    /// Members, including the leader, are added, removed and replaced. Changes may overlap or be cancelled.
    case membership
    /// Members run builds with different feature levels and are upgraded or downgraded.
    case upgrade

    // Clocks.
    /// Clocks drift by up to 1 %.
    case drift
    /// Clocks run at half to double speed, and a leader's clock may nearly stop.
    case wildDrift
    /// A monotonic clock jumps forward, as after a suspend, or a wall clock jumps in either direction.
    case clockJump
    /// The process is paused without notice, as by SIGSTOP.
    case pause

    package static func < (left: FaultClass, right: FaultClass) -> Bool { left.rawValue < right.rawValue }

    /// Whether the fault lasts for the whole fault phase instead of being injected at planned times.
    var isContinuous: Bool {
        switch self {
        case .loss, .duplication, .delay, .drift: true
        default: false
        }
    }
}

/// A fault scheduled for a given time. Its target and duration come from its own seed, so removing other faults from
/// the plan does not change its random choices.
package struct PlannedFault: Equatable, Sendable {
    /// The time of injection, in virtual microseconds.
    package var time: UInt64
    package var faultClass: FaultClass
    package var seed: UInt64
}

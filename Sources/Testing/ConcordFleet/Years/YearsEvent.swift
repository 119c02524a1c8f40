/// What happens to a fleet once in months. Each event ends with a fleet that works.
package enum YearsEvent: Equatable, Sendable {
    /// When the operator follows the doctor's advice.
    package enum Habit: CaseIterable, Sendable {
        case inTime
        /// In time, but one machine is forgotten until it is locked out.
        case sloppy
        /// Minutes after the lockout.
        case late
        /// Only when the fleet has been locked out for so long that the cluster has forgotten it.
        case never
    }

    /// What an agent has when it restarts after all members have been replaced.
    package enum Restart: CaseIterable, Sendable { case newMembers, memory, nothing }

    /// What the other machines can tell when most fall silent.
    package enum Survivors: CaseIterable, Sendable {
        case witnesses
        /// Their agents start after the deaths.
        case newcomers
        case none
        case besideMembers, behindFirewall
        /// The silent ones are alive, and only cut off from the members.
        case inTouch
    }

    /// What a program that reports its own check does in an outage.
    package enum Reports: CaseIterable, Sendable { case pass, fail, end, recover }

    case expiry(FleetCredential, Habit)
    case rotation(FleetCredential, Habit)
    case newMembers(Restart)
    /// Restores any earlier backup, or one from just before a rotation of this token.
    case restore(beforeRotationOf: FleetCredential?)
    case mostFallSilent(Survivors)
    case outage(Reports)
    /// A second agent on a machine has its name, and another `--id`.
    case twin
    /// The nightly backup reports a failure, or no longer runs.
    case backupsFail(inSilence: Bool)
    case change(FleetChange)
}

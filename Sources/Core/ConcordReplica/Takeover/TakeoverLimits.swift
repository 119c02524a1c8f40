/// The times by which the members of an old cluster learn of a takeover. See docs/internals/decisions/0073.
package enum TakeoverLimits {
    /// A successor begins an attempt at each old address this often. An attempt that gets no answer takes no longer.
    package static let redialMilliseconds: UInt64 = 1000
    /// How long a member that starts may let clients wait: until a successor's next attempt, and for its handshake.
    package static let holdMilliseconds: UInt64 = 2000
    /// A shorter absence is a restart, and the member counts as having run all along.
    package static let absenceMilliseconds: UInt64 = 5000
}

/// What a machine needs to be let in.
package enum FleetCredential: String, CaseIterable, Sendable {
    /// The tokens of the agents, of their DNS and of the programs.
    case agent, anonymous, program
    case certificate

    static let tokens: [FleetCredential] = [.agent, .anonymous, .program]

    var id: [UInt8] { Array(rawValue.utf8) }
}

/// What the operator puts on each machine.
struct FleetFiles {
    var tokens: [FleetCredential: String] = [:]
    /// Since 1970; `nil` without client certificates.
    var certificateEnd: UInt64?
    /// The positions in `--members`, which an agent reads when it starts; `nil` for the members of that time.
    var members: [Int]?
}

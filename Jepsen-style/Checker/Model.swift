/// The kind of object that a history is checked against.
package enum Model: String, CaseIterable, Sendable {
    case register
    case casRegister = "cas-register"
    case keyValue = "key-value"
    /// Concord's tree of nodes. docs/reference/histories.md lists its functions.
    case tree
    case set
    case setFull = "set-full"
    case counter
    case queue
    case mutex
    /// A lock whose grants carry fencing tokens.
    case lock
    case listAppend = "list-append"
}

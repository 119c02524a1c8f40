package import ConcordModel

/// The right that a route requires, and where it is checked.
package enum RouteRight: Equatable, Sendable {
    /// Anyone may use the route.
    case open
    /// The member answers by itself, so the right is checked before the handler runs.
    case onMember(Right.Scope, Right.Level)
    /// The state machine checks the request's operation or query, which needs at least this right on its path.
    case inState(Right.Scope, Right.Level)
    /// The route is served only on the member's admin socket.
    case adminSocket
}

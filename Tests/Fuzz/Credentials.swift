import ConcordAPI
import ConcordGateway
import ConcordHTTP
import ConcordModel
import ConcordState

/// Fuzzes an `Authorization` header, a token file and a principal from a peer. Nothing but the real token may pass as
/// its owner, whatever the connection carried before.
func fuzz(_ input: [UInt8]) {
    if let text = TokenText.token(inFile: input) {
        precondition(text.utf8.allSatisfy { $0 > 0x20 && $0 < 0x7F }, "a token could break out of its header")
    }
    let claim = Principal(bytes: input)
    precondition(isOwner(claim) == (claim == owner), "a forged principal was accepted")
    guard let request = authorized(input) else { return }
    var (fresh, used) = (BearerReader(), usedReader)
    let principal = fresh.principal(of: request)
    precondition(principal == used.principal(of: request), "an earlier request changed a caller's identity")
    guard let principal else { return }
    precondition([.token, .invalid].contains(principal.kind), "a header yielded another kind of caller")
    precondition(!isOwner(principal) || input.firstRange(of: token) != nil, "a wrong token was accepted")
}

private let token = [UInt8](TokenText.token(id: "a", secret: String(repeating: "0", count: 64)).utf8)
private let owner = TokenText.principal(of: token[...])

private let table: AccessTable = {
    var state = StateMachine()
    let start = AccessOperation.initialize(id: Array(owner.name), digest: Array(owner.digest), .closed)
    _ = state.apply(Command(operation: .raiseFeatureLevel(AccessLimits.featureLevel)))
    _ = state.apply(Command(operation: .access(start), principal: Principal.local.bytes))
    return state.access
}()

private let usedReader: BearerReader = {
    var reader = BearerReader()
    let principal = authorized([UInt8]("Bearer ".utf8) + token).flatMap { reader.principal(of: $0) }
    precondition(principal == owner && isOwner(owner), "the real token is not accepted")
    return reader
}()

private func isOwner(_ principal: Principal) -> Bool { table.identify(principal, clock: 0)?.token != nil }

private func authorized(_ value: [UInt8]) -> HTTPRequest? {
    ApiFixture.request("GET /v1/kv", header: [UInt8]("Authorization: ".utf8) + value)
}

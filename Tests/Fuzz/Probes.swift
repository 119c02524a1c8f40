import ConcordAPI
import ConcordModel
import ConcordProbe
import ConcordText

/// Fuzzes the answers that probes read, and the allow-list's text; the first byte chooses. Whether a target is healthy
/// must not depend on how its bytes are split, and no list may allow a link-local address.
func fuzz(_ input: [UInt8]) {
    var bytes = InputBytes(input)
    let choice = bytes.number(below: 3)
    let rest = bytes.remaining()
    guard choice < 2 else { return fuzzAllowList(String(decoding: rest, as: UTF8.self)) }
    let kind: Probe.Kind = choice == 0 ? .http(method: "GET", target: "/", headers: []) : .grpc(service: "a")
    let whole = result(of: kind, [rest])
    let cut = result(of: kind, pieces(of: rest))
    switch whole {
    case .answered(_, let reason):
        precondition(whole == cut, "splitting changed an answer")
        let isPlain = reason.utf8.allSatisfy { $0 >= 0x20 && $0 < 0x7F }
        precondition(isPlain && reason.utf8.count < 80, "a reason is not plain")
    case .unanswered:
        guard case .unanswered(.failing, _) = cut else { preconditionFailure("splitting made an answer") }
    case .void: preconditionFailure("a target voided its probe")
    }
}

private func result(of kind: Probe.Kind, _ pieces: [[UInt8]]) -> ProbeResult {
    let probe = Probe(kind: kind, host: "a", port: 1, timeoutMilliseconds: 50)
    guard var exchange = ProbeExchange(probe) else {
        preconditionFailure("a valid probe has no request")
    }
    for piece in pieces {
        guard let result = exchange.receive(piece) else { continue }
        if let location = exchange.location, case .follow(let next) = probe.redirected(to: location) {
            precondition(next.isWellFormed && next.host == probe.host, "a redirect is broken or leaves the host")
        }
        return result
    }
    return exchange.resultAtEnd
}

private func fuzzAllowList(_ text: String) {
    if let address = AddressLiteral.addressBytes(text) {
        precondition(ProbeAllowList.none.refusal(of: address, port: 80) != nil, "the empty list allows an address")
    }
    guard let list = try? ProbeAllowList(parsing: text) else { return }
    for host in ["169.254.0.1", "::ffff:169.254.0.1", "64:ff9b::169.254.0.1", "fe80::1"] {
        precondition(list.refusal(ofHost: host, port: 80) != nil, "a list allows a link-local address")
    }
}

package import ConcordAPI
internal import ConcordBytes
package import ConcordGateway
internal import ConcordHTTP

/// A member's word on who serves Consul's keys during a move. See docs/internals/decisions/0081.
package struct PassageOrder: Sendable {
    package let passage: Passage
    /// Consul's URLs.
    package let peers: [String]
    /// Takes the place of the caller's body, unless it is empty.
    private let body: [UInt8]

    package init?(_ response: ServiceResponse) {
        guard let passage = response.text(ofHeader: MoveDocument.headerName).flatMap(Passage.init) else { return nil }
        self.passage = passage
        peers = (response.text(ofHeader: Passage.peersHeaderName) ?? "").split(separator: ",").map(String.init)
        body = response.body
    }

    /// Whether Consul's answer, which came before this word, is part of what the copy takes along.
    package var confirmsAnswer: Bool { passage == .pass || passage == .drain }

    package static func question(from machine: MachineHeader) -> MemberRequest {
        var request = MemberRequest(method: .get, target: Array("\(MachineHeader.consulPrefix)\(Passage.path)".utf8))
        request.add("Concord-Machine", machine.text)
        return request
    }

    /// Turns a request for a member into one for Consul, which gets none of Concord's own tokens.
    package func forConsul(_ onward: MemberRequest) -> MemberRequest {
        let parts = onward.target.dropFirst(MachineHeader.consulPrefix.utf8.count).split(
            separator: UInt8(ascii: "?"), maxSplits: 1)
        let query = parts.dropFirst().flatMap { $0.split(separator: UInt8(ascii: "&")) }
            .filter { !TokenText.occurs(in: Array($0)) }
        var request = MemberRequest(
            method: onward.method, target: Array(parts[0]), body: body.isEmpty ? onward.body : body)
        if !query.isEmpty { request.target += "?".utf8 + Array(query.joined(separator: "&".utf8)) }
        request.headers = onward.headers.split(separator: 0x0A)
            .filter { !$0.starts(with: "Concord-") && !TokenText.occurs(in: Array($0)) }.flatMap { Array($0) + [0x0A] }
        // No agent passes on a request with this header.
        request.add("Concord-Passed", "1".utf8)
        return request
    }
}

extension MemberRequest {
    /// The index that a blocking query waits to exceed.
    package var awaitedIndex: UInt64? {
        let parameters = target.split { $0 == UInt8(ascii: "?") || $0 == UInt8(ascii: "&") }.dropFirst()
        let text = parameters.first { $0.starts(with: "index=") }?.dropFirst(6)
        return text.flatMap { UInt64(String(decoding: $0, as: UTF8.self)) }.flatMap { $0 > 0 && isRead ? $0 : nil }
    }

    package var withoutWaiting: MemberRequest { replacing(["index", "wait"], with: "index=0") }
}

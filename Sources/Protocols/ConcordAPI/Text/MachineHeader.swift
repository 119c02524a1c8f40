import ConcordBytes
package import ConcordModel
import ConcordText

/// The header `Concord-Machine`, with which an agent passes on a request: `NAME;ADDRESS;SECRET`, and `;file` for one
/// that the agent itself makes for a service file.
package struct MachineHeader: Equatable, Sendable {
    package var claim: MachineClaim
    package var address: String

    /// Consul's API is below this path on the client port, for requests with the header.
    package static let consulPrefix = "/v1/consul"

    package init(_ claim: MachineClaim, address: String) {
        self.claim = claim
        self.address = address
    }

    package init(parsing text: ArraySlice<UInt8>) throws(Problem) {
        let parts = text.split(separator: UInt8(ascii: ";"), omittingEmptySubsequences: false)
        guard parts.count == 3 || parts.count == 4 && parts[3].equals("file"), Machine.isName(parts[0]),
            AddressLiteral.isHost(parts[1]), let secret = HexadecimalText.number64(parts[2])
        else { throw Problem(.invalidRequest, "Concord-Machine is only for agents to send") }
        self.init(
            MachineClaim(name: Array(parts[0]), secret: secret, isFromFile: parts.count == 4),
            address: String(decoding: parts[1], as: UTF8.self))
    }

    /// Whether a request with this header is one of the agent's callers, to whom it does not lend its certificate.
    package static func isOfCaller(_ text: ArraySlice<UInt8>) -> Bool { !text.suffix(5).equals(";file") }

    package var text: [UInt8] {
        claim.name + ";\(address);\(HexadecimalText.text(claim.secret))\(claim.isFromFile ? ";file" : "")".utf8
    }
}

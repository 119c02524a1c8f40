import ConcordBytes

/// Reads the lease ids of a `KeepAliveRequest` in one pass, because Foundation's decoder costs more than the renewals.
package struct KeepAliveScan {
    private let bytes: [UInt8]
    private var position = 0

    /// Returns the ids if the body is a valid request without escapes. Any other body is left to the general decoder,
    /// which also explains what is wrong with it.
    package static func leases(in body: [UInt8]) -> [UInt64]? {
        var scan = KeepAliveScan(bytes: body)
        guard scan.take("{"), scan.take("\"leases\""), scan.take(":"), scan.take("[") else { return nil }
        var leases: [UInt64] = []
        repeat {
            guard leases.count < KeepAliveRequest.leasesMax, let lease = scan.lease() else { return nil }
            leases.append(lease)
        } while scan.take(",")
        guard scan.take("]"), scan.take("}") else { return nil }
        scan.skipSpace()
        return scan.position == body.count ? leases : nil
    }

    private mutating func lease() -> UInt64? {
        guard take("\"") else { return nil }
        let end = position + 16
        guard end < bytes.count, bytes[end] == UInt8(ascii: "\""),
            let lease = HexadecimalText.number64(bytes[position..<end]), lease > 0
        else { return nil }
        position = end + 1
        return lease
    }

    private mutating func take(_ token: StaticString) -> Bool {
        skipSpace()
        guard bytes[position...].starts(with: token) else { return false }
        position += token.utf8CodeUnitCount
        return true
    }

    private mutating func skipSpace() {
        while position < bytes.count {
            switch bytes[position] {
            case 0x20, 0x09, 0x0A, 0x0D: position += 1
            default: return
            }
        }
    }
}

import ConcordText

/// Reads the lease ids of a `KeepAliveRequest` in one pass, because Foundation's decoder costs more than the renewals.
package enum KeepAliveScan {
    /// Returns the ids if the body is a valid request without escapes. Any other body is left to the general decoder,
    /// which also explains what is wrong with it.
    package static func leases(in body: [UInt8]) -> [UInt64]? {
        var scanner = JSONScanner(body)
        guard scanner.take("{"), scanner.take("\"leases\""), scanner.take(":"), scanner.take("[") else { return nil }
        var leases: [UInt64] = []
        repeat {
            guard leases.count < KeepAliveRequest.leasesMax, let digits = try? scanner.rawString(),
                let lease = HexadecimalText.number64(body[digits]), lease > 0
            else { return nil }
            leases.append(lease)
        } while scanner.take(",")
        return scanner.take("]") && scanner.take("}") && scanner.peek() == nil ? leases : nil
    }
}

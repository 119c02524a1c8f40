import Foundation

/// A PEM file with the only authorities that a `URLSession` may trust.
package struct PrivateAuthorities: Sendable {
    private let path: String
    /// The certificates that came from a pipe, which cannot be read again.
    private var fixed: [[UInt8]]?

    /// - Throws: `invalidArgument` if the file cannot be used now.
    package init(path: String) throws(ConcordError) {
        self.path = path
        let first = try certificates()
        if !TextInput.isRegular(path) { fixed = first }
    }

    /// Reads a regular file again, and returns its certificates in DER. There is at least one.
    package func certificates() throws(ConcordError) -> [[UInt8]] {
        if let fixed { return fixed }
        func problem(_ text: String) -> ConcordError { ConcordError(.invalidArgument, detail: "\(path) \(text)") }
        let text: String
        do { text = try TextInput.read(path, bytesMax: ClientLimits.authoritiesBytesMax) } catch {
            throw problem(error.reason)
        }
        let blocks = text.components(separatedBy: "-----BEGIN CERTIFICATE-----")
        guard blocks.count > 1 else { throw problem("holds no certificate in PEM format") }
        return try blocks.dropFirst().map { block throws(ConcordError) in
            let parts = block.components(separatedBy: "-----END CERTIFICATE-----")
            guard parts.count == 2, let der = Data(base64Encoded: parts[0].filter { !$0.isWhitespace }), !der.isEmpty
            else { throw problem("holds a damaged certificate") }
            return [UInt8](der)
        }
    }
}

/// Invisible bytes that an editor or shell has probably added to the cluster secret.
///
/// They are reported but stay in the secret. Older builds use them too, so removing them would lock an upgraded member
/// out of its cluster.
package enum SecretArtifact: String, Sendable {
    case utf16 = "the cluster secret is encoded as UTF-16"
    case byteOrderMark = "the cluster secret begins with a byte-order mark"
    case surroundingSpace = "the cluster secret begins or ends with whitespace"
    case carriageReturn = "the cluster secret has several lines with CRLF line ends"

    /// - Parameter secret: the secret without its final line ends.
    package static func first(in secret: [UInt8]) -> SecretArtifact? {
        if secret.starts(with: [0xEF, 0xBB, 0xBF]) { return .byteOrderMark }
        let isMarked = secret.starts(with: [0xFF, 0xFE]) || secret.starts(with: [0xFE, 0xFF])
        let text = secret.dropFirst(isMarked ? 2 : 0).filter { $0 != 0 }
        // In a binary secret, any byte can occur by chance.
        guard let first = text.first, let last = text.last,
            text.allSatisfy({ isSpace($0) || (0x21...0x7E).contains($0) })
        else { return nil }
        if isMarked || text.count * 2 <= secret.count + 1 { return .utf16 }
        if isSpace(first) || isSpace(last) { return .surroundingSpace }
        return text.contains(0x0D) ? .carriageReturn : nil
    }

    private static func isSpace(_ byte: UInt8) -> Bool {
        byte == 0x20 || byte == 0x09 || byte == 0x0A || byte == 0x0D
    }
}

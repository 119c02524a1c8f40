/// Finds invisible bytes that an editor or shell has probably added to the cluster secret.
///
/// They are reported but stay in the secret. The other members use them too, so removing them would lock this one out
/// of its cluster.
package enum SecretArtifact {
    /// Returns the offset of the first such byte. Line feeds and spaces between the characters are taken as intended.
    /// - Parameter secret: the secret without its final line ends.
    package static func firstOffset(in secret: [UInt8]) -> Int? {
        // In a binary secret, any byte can occur by chance. Text is ASCII, after a mark of up to three bytes.
        guard secret.dropFirst(3).allSatisfy({ $0 < 0x7F && ($0 >= 0x20 || "\0\t\n\r".utf8.contains($0)) }) else {
            return nil
        }
        return secret.indices.first { offset in
            let isInside = offset > 0 && offset < secret.count - 1
            return !(0x21...0x7E).contains(secret[offset]) && !(isInside && " \t\n".utf8.contains(secret[offset]))
        }
    }
}

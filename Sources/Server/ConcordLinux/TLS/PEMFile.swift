/// The contents of a file with certificates or a key.
package struct PEMFile: Equatable, Sendable {
    package let path: String
    package let bytes: [UInt8]

    package init(path: String, bytes: [UInt8]) {
        self.path = path
        self.bytes = bytes
    }

    package init(reading path: String, bytesMax: Int = TLSLimits.identityFileBytesMax) throws(SystemError) {
        self.init(path: path, bytes: Array(try TextFile.read(path, bytesMax: bytesMax).utf8))
    }

    func failure(_ text: String) -> SystemError { SystemError(operation: "load \(path)", text: text) }

    /// Returns the text for OpenSSL, which would silently skip a block after an indentation, or after the
    /// byte-order mark of a file that was appended to another.
    /// - Parameter label: the kind of block that the file must contain.
    func text(containing label: String) throws(SystemError) -> [UInt8] {
        if bytes.isEmpty { throw failure("the file is empty") }
        let lines = bytes.split { $0 == 0x0A || $0 == 0x0D }
            .map { String(decoding: $0.drop { $0 <= 0x20 || $0 >= 0x80 }, as: UTF8.self) }.filter { !$0.isEmpty }
        if lines.contains(where: { $0.hasPrefix("-----BEGIN ENCRYPTED") || $0.hasPrefix("Proc-Type: 4,ENCRYPTED") }) {
            throw failure("the key has a passphrase; remove it with 'openssl pkey'")
        }
        guard lines.contains(where: { $0.hasPrefix("-----BEGIN ") && $0.firstRange(of: "\(label)-----") != nil }) else {
            throw failure("the file has no line '-----BEGIN \(label)-----'; it must be in PEM format")
        }
        return lines.flatMap { Array($0.utf8) + [0x0A] }
    }
}

internal import ConcordText
internal import FoundationEssentials

/// Reads the files that people write: settings, tokens, certificates and services. Never use it for a secret or a value.
package enum TextFile {
    /// Foundation follows a byte-order mark. It does so only in a regular file, so a pipe must carry UTF-8.
    package static func read(_ path: String, bytesMax: Int) throws(SystemError) -> String {
        let text: String?
        if Descriptor.isSpecialFile(path) {
            text = String(bytes: try undecoded(path, bytesMax: bytesMax), encoding: .utf8)
        } else {
            guard try File(Descriptor.reading(path), name: path).size() <= bytesMax else {
                throw tooLarge(path, bytesMax)
            }
            var encoding = String.Encoding.utf8
            text = try? String(contentsOfFile: path, usedEncoding: &encoding)
        }
        guard let text, !text.utf8.contains(0) else {
            throw SystemError(operation: "read \(path)", text: "the file \(UTF8Text.fileRule)")
        }
        return text
    }

    /// Returns the bytes as another program would find them.
    package static func undecoded(_ path: String, bytesMax: Int) throws(SystemError) -> [UInt8] {
        let descriptor = try Descriptor.reading(path)
        var bytes: [UInt8] = []
        while bytes.count <= bytesMax {
            let part: [UInt8]
            do { part = try descriptor.read(count: 16 << 10) } catch {
                throw SystemError(code: error.code, operation: "read \(path)")
            }
            if part.isEmpty { return bytes }
            bytes += part
        }
        throw tooLarge(path, bytesMax)
    }

    private static func tooLarge(_ path: String, _ bytesMax: Int) -> SystemError {
        let limit = bytesMax < 1 << 20 ? "\(bytesMax >> 10) KiB" : "\(bytesMax >> 20) MiB"
        return SystemError(operation: "read \(path)", text: "the file is larger than \(limit)")
    }
}

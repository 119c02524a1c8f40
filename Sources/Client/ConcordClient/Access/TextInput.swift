import ConcordText
import Foundation

/// Reads the files that people write, such as tokens and certificates, on every platform. Never use it for a value.
package enum TextInput {
    /// Completes a sentence about the file, without quoting its contents.
    package struct Failure: Error {
        package let reason: String
    }

    /// Foundation follows a byte-order mark. It does so only in a regular file, so a pipe must carry UTF-8.
    package static func read(_ path: String, bytesMax: Int) throws(Failure) -> String {
        let data: Data
        do {
            let handle = try FileHandle(forReadingFrom: URL(fileURLWithPath: path))
            defer { try? handle.close() }
            data = try handle.read(upToCount: bytesMax + 1) ?? Data()
        } catch {
            throw Failure(reason: "cannot be read: \(error.localizedDescription)")
        }
        guard data.count <= bytesMax else { throw Failure(reason: "is too large") }
        guard isRegular(path) else { return try text(ofStream: [UInt8](data)) }
        var encoding = String.Encoding.utf8
        return try checked(try? String(contentsOfFile: path, usedEncoding: &encoding))
    }

    package static func text(ofStream bytes: [UInt8]) throws(Failure) -> String {
        try checked(String(bytes: bytes, encoding: .utf8))
    }

    /// A pipe or a terminal is read only once, because opening it again could block for ever.
    static func isRegular(_ path: String) -> Bool {
        let target = URL(fileURLWithPath: path).resolvingSymlinksInPath().path
        return (try? FileManager.default.attributesOfItem(atPath: target))?[.type] as? FileAttributeType == .typeRegular
    }

    private static func checked(_ text: String?) throws(Failure) -> String {
        guard let text, !text.utf8.contains(0) else { throw Failure(reason: UTF8Text.fileRule) }
        return text
    }
}

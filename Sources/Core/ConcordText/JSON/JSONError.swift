/// The reason a request body failed strict JSON validation.
package struct JSONError: Error, Equatable, Sendable {
    package enum Reason: Equatable, Sendable, CaseIterable {
        case empty
        case notUTF8
        case unexpectedByte
        case unexpectedEnd
        case trailingBytes
        case tooDeep
        case controlCharacter
        case escape
        case loneSurrogate
        case number
        case numberTooLarge
        case duplicateMember
    }

    package var reason: Reason
    /// The byte offset of the error.
    package var offset: Int

    package init(_ reason: Reason, at offset: Int) {
        self.reason = reason
        self.offset = offset
    }

    /// Adds the line to `detail`, unless it is the first.
    package func detail(in document: [UInt8]) -> String {
        let line = JSONError.line(at: offset, in: document)
        return line == 1 ? detail : "\(detail) (line \(line))"
    }

    /// Lines may end with LF, CR or both.
    package static func line(at offset: Int, in document: [UInt8]) -> Int {
        let before = document.prefix(offset)
        return 1 + max(before.count { $0 == 0x0A }, before.count { $0 == 0x0D })
    }

    package var detail: String {
        switch reason {
        case .empty: "the body is empty; send a JSON document"
        case .notUTF8: "the body is not UTF-8"
        case .unexpectedByte: "the body is not JSON: an unexpected character at byte \(offset)"
        case .unexpectedEnd: "the body is not JSON: it ends at byte \(offset) in the middle of a value"
        case .trailingBytes: "the body is not JSON: something follows the document at byte \(offset)"
        case .tooDeep: "the JSON is nested more than \(StrictJSON.depthMax) deep at byte \(offset)"
        case .controlCharacter: "a string contains a bare control character at byte \(offset); escape it"
        case .escape: "a string contains an unknown escape at byte \(offset)"
        case .loneSurrogate: "a string contains an unpaired surrogate at byte \(offset)"
        case .number: "a number is malformed at byte \(offset)"
        case .numberTooLarge:
            "the number at byte \(offset) is too large, or too close to zero; integers must be below 2^53"
        case .duplicateMember: "an object has a duplicate key at byte \(offset)"
        }
    }
}

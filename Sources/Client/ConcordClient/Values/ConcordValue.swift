public import Foundation

/// The value of a node: bytes, which may be text.
public struct ConcordValue: Hashable, Sendable {
    /// The raw bytes.
    public let bytes: [UInt8]

    /// Creates a value from bytes.
    public init(_ bytes: [UInt8]) {
        self.bytes = bytes
    }

    /// Creates a value from `Data`.
    public init(_ data: Data) {
        self.bytes = [UInt8](data)
    }

    /// Creates a value from the UTF-8 encoding of `text`.
    public init(_ text: String) {
        self.bytes = [UInt8](text.utf8)
    }

    /// The bytes as `Data`.
    public var data: Data { Data(bytes) }

    /// The text, or `nil` when the bytes are not well-formed UTF-8.
    public var string: String? { String(validating: bytes, as: UTF8.self) }
}

extension ConcordValue: ExpressibleByStringLiteral {
    /// Creates a value from the UTF-8 encoding of a string literal.
    public init(stringLiteral value: String) {
        self.init(value)
    }
}

extension ConcordValue: CustomStringConvertible {
    /// The text, or the byte count if the value is not UTF-8.
    public var description: String { string ?? "\(bytes.count) bytes" }
}

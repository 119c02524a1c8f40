import ConcordBytes

#if os(Linux)
    import FoundationEssentials
#else
    import Foundation
#endif

/// Base64 with padding (RFC 4648 §4).
package enum Base64 {
    package static func encode(_ bytes: some Sequence<UInt8>) -> [UInt8] {
        var writer = ByteWriter()
        writer.writeBase64(ArraySlice(bytes))
        return writer.bytes
    }

    package static func decode(_ text: [UInt8]) -> [UInt8]? { Data(base64Encoded: Data(text)).map { [UInt8]($0) } }
}

/// URL-safe Base64 without padding (RFC 4648 §5).
package enum Base64URL {
    package static func encode(_ bytes: [UInt8]) -> [UInt8] {
        var text: [UInt8] = []
        for byte in Base64.encode(bytes) {
            switch byte {
            case UInt8(ascii: "+"): text.append(UInt8(ascii: "-"))
            case UInt8(ascii: "/"): text.append(UInt8(ascii: "_"))
            case UInt8(ascii: "="): continue
            default: text.append(byte)
            }
        }
        return text
    }

    /// Returns `nil` unless `text` is in the canonical form that `encode` produces.
    package static func decode(_ text: ArraySlice<UInt8>) -> [UInt8]? {
        var plain: [UInt8] = []
        for byte in text {
            switch byte {
            case UInt8(ascii: "-"): plain.append(UInt8(ascii: "+"))
            case UInt8(ascii: "_"): plain.append(UInt8(ascii: "/"))
            case UInt8(ascii: "+"), UInt8(ascii: "/"), UInt8(ascii: "="): return nil
            default: plain.append(byte)
            }
        }
        plain += [UInt8](repeating: UInt8(ascii: "="), count: (4 - plain.count % 4) % 4)
        guard let bytes = Base64.decode(plain) else { return nil }
        return encode(bytes)[...] == text ? bytes : nil
    }
}

import ConcordBytes

/// Reads IP addresses in the strict syntax of RFC 3986 §3.2.2, which excludes `127.1` and `0x7f000001`.
package enum AddressLiteral {
    package static func isVersion4(_ text: ArraySlice<UInt8>) -> Bool {
        var parts = 0
        var value = 0
        var digits = 0
        for byte in text {
            if byte == UInt8(ascii: ".") {
                guard digits > 0 else { return false }
                parts += 1
                value = 0
                digits = 0
                continue
            }
            guard byte.isASCIIDigit, digits == 0 || value > 0 else { return false }
            value = value * 10 + Int(byte - 0x30)
            digits += 1
            guard value <= 255 else { return false }
        }
        return parts == 3 && digits > 0
    }

    package static func isVersion6(_ text: ArraySlice<UInt8>) -> Bool {
        var groups = 0
        var hasGap = false
        var index = text.startIndex
        if text.starts(with: "::") {
            hasGap = true
            index += 2
        }
        while index < text.endIndex {
            let end = text[index...].firstIndex(of: UInt8(ascii: ":")) ?? text.endIndex
            let group = text[index..<end]
            if end == text.endIndex && group.contains(UInt8(ascii: ".")) {
                guard isVersion4(group) else { return false }
                groups += 2
                index = end
                break
            }
            guard (1...4).contains(group.count), group.allSatisfy({ $0.hexadecimalValue != nil }) else { return false }
            groups += 1
            guard end < text.endIndex else {
                index = end
                break
            }
            index = end + 1
            guard index < text.endIndex else { return false }
            if text[index] == UInt8(ascii: ":") {
                guard !hasGap else { return false }
                hasGap = true
                index += 1
            }
        }
        return hasGap ? groups <= 7 : groups == 8
    }

    /// Converts an IP address without brackets to its 4 or 16 bytes. Returns `nil` for any other text.
    package static func addressBytes(_ text: String) -> [UInt8]? { addressBytes(ArraySlice(text.utf8)) }

    package static func addressBytes(_ text: ArraySlice<UInt8>) -> [UInt8]? {
        if isVersion4(text) {
            return text.split(separator: UInt8(ascii: ".")).map { $0.reduce(0) { $0 * 10 + ($1 - 0x30) } }
        }
        guard isVersion6(text) else { return nil }
        var bytes: [UInt8] = []
        var gap = 0
        for group in text.split(separator: UInt8(ascii: ":"), omittingEmptySubsequences: false) {
            if group.isEmpty {
                gap = bytes.count
            } else if group.contains(UInt8(ascii: ".")) {
                bytes += addressBytes(group) ?? []
            } else {
                let value = group.reduce(UInt16(0)) { $0 << 4 | UInt16($1.hexadecimalValue ?? 0) }
                bytes += [UInt8(value >> 8), UInt8(value & 0xFF)]
            }
        }
        bytes.insert(contentsOf: repeatElement(0, count: 16 - bytes.count), at: gap)
        return bytes
    }

    /// Whether the text is a host name or an IP address without brackets. Addresses are inserted into URLs and proxy
    /// configurations, so characters that could inject syntax or break parsing there are rejected.
    package static func isHost(_ text: ArraySlice<UInt8>) -> Bool {
        if text.contains(UInt8(ascii: ":")) { return isVersion6(text) }
        let labels = text.split(separator: UInt8(ascii: "."), omittingEmptySubsequences: false)
        guard text.count <= 253, let last = labels.last else { return false }
        if last.allSatisfy(\.isASCIIDigit) { return isVersion4(text) }
        return labels.allSatisfy { label in
            (1...63).contains(label.count) && label.first != UInt8(ascii: "-")
                && label.allSatisfy(HostAndPort.isNameByte)
        }
    }
}

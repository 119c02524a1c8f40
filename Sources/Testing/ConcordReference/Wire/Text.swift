// The API's notations for values, leases, durations and paths.

extension Collection<UInt8> {
    var text: String { String(decoding: self, as: UTF8.self) }
}

extension String {
    var bytes: [UInt8] { Array(utf8) }

    var percentEncoded: String {
        utf8.map { byte in
            let isPlain = (0x2D...0x39).contains(byte) || (0x61...0x7A).contains(byte | 0x20) || byte == 0x5F
            return isPlain ? String(Unicode.Scalar(byte)) : "%" + String(byte, radix: 16).padded(to: 2).uppercased()
        }.joined()
    }

    func padded(to digits: Int) -> String { String(repeating: "0", count: Swift.max(0, digits - count)) + self }

    /// The number of a lease; `nil` for `none`.
    var lease: Int? { Int(self, radix: 16) }

    /// Reads a duration with one unit.
    var milliseconds: Int? {
        let number = prefix { $0.isNumber }
        let units = ["ms": 1, "s": 1000, "m": 60_000, "h": 3_600_000]
        return Int(number).flatMap { count in units[String(dropFirst(number.count))].map { $0 * count } }
    }

    /// The path of the parent. The root is `/`, and has none.
    var parent: String? {
        guard self != "/", let slash = utf8.lastIndex(of: UInt8(ascii: "/")) else { return nil }
        return slash == startIndex ? "/" : String(self[..<slash])
    }

    func child(_ name: String) -> String { self == "/" ? "/" + name : self + "/" + name }

    func isBelow(_ path: String) -> Bool { self != path && utf8.starts(with: path.child("").utf8) }

    func isAtOrBelow(_ path: String) -> Bool { self == path || isBelow(path) }
}

extension Int {
    var leaseText: String { String(self, radix: 16).padded(to: 16) }
}

extension JSON {
    private static let alphabet = "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789+/".bytes

    /// An object with the member `value` or `value_base64`.
    init(value: [UInt8]?, prefersBase64: Bool = false) {
        guard let value else {
            self = ["value": JSON.null]
            return
        }
        if !prefersBase64, let text = String(validating: value, as: UTF8.self) {
            self = ["value": text]
            return
        }
        self = ["value_base64": JSON.base64(value)]
    }

    static func base64(_ bytes: [UInt8]) -> String {
        stride(from: 0, to: bytes.count, by: 3).flatMap { start in
            let group = bytes[start...].prefix(3)
            let bits = group.reduce(0) { $0 << 8 | Int($1) } << (24 - 8 * group.count)
            return (0..<4).map { $0 > group.count ? UInt8(ascii: "=") : JSON.alphabet[bits >> (18 - 6 * $0) & 63] }
        }.text
    }

    /// The bytes in an object's member `value` or `value_base64`.
    var value: [UInt8]? { bytes(of: "value") }

    /// The text in an object's member `key` or `key_base64`.
    var key: String { bytes(of: "key")?.text ?? "" }

    private func bytes(of name: String) -> [UInt8]? {
        guard let letters = self[name + "_base64"]?.string else { return self[name]?.string?.bytes }
        var (bytes, bits, count) = ([UInt8](), 0, 0)
        for digit in letters.utf8.compactMap(JSON.alphabet.firstIndex) {
            (bits, count) = ((bits << 6 | digit) & 0xFFFF, count + 6)
            guard count >= 8 else { continue }
            count -= 8
            bytes.append(UInt8(truncatingIfNeeded: bits >> count))
        }
        return bytes
    }
}

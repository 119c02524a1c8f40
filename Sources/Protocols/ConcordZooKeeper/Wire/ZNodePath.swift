import ConcordAPI
import ConcordModel

/// ZooKeeper's rules for paths.
package enum ZNodePath {
    package static func isValid(_ path: [UInt8]) -> Bool {
        guard path.first == Key.separator else { return false }
        guard path.count > 1 else { return true }
        var (nameCount, hasOnlyDots, isPlain) = (0, true, true)
        for position in 1...path.count {
            let byte = position < path.count ? path[position] : Key.separator
            if byte == Key.separator {
                guard nameCount > 2 || !hasOnlyDots else { return false }
                (nameCount, hasOnlyDots) = (0, true)
            } else {
                nameCount += 1
                if byte != UInt8(ascii: ".") { hasOnlyDots = false }
                if byte < 0x20 || byte >= 0x7F { isPlain = false }
            }
        }
        if isPlain { return true }
        // Java sees a character beyond U+FFFF as two surrogates, which ZooKeeper forbids.
        return String(validating: path, as: UTF8.self)?.unicodeScalars.allSatisfy { scalar in
            (0x20..<0x7F).contains(scalar.value) || (0xA0..<0xD800).contains(scalar.value)
                || (0xF900..<0xFFF0).contains(scalar.value)
        } ?? false
    }

    /// A new node must also have a path that the HTTP API can name.
    static func isValidForNewNode(_ path: [UInt8]) -> Bool {
        isValid(path) && (try? NodePath(String(decoding: path, as: UTF8.self))) != nil
    }
}

extension Key {
    init(znodePath path: [UInt8]) {
        self.init(path.count == 1 && path[0] == Key.separator ? [] : path)
    }
}

import ConcordAPI
import ConcordModel

/// ZooKeeper's rules for paths.
enum ZNodePath {
    static func isValid(_ path: [UInt8]) -> Bool {
        guard path.first == Key.separator else { return false }
        guard path.count > 1 else { return true }
        let dot = UInt8(ascii: ".")
        for name in path.dropFirst().split(separator: Key.separator, omittingEmptySubsequences: false) {
            if name.count <= 2, name.allSatisfy({ $0 == dot }) { return false }
        }
        if path.allSatisfy({ (0x20..<0x7F).contains($0) }) { return true }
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

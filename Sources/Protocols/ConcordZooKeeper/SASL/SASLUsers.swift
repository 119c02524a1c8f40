import ConcordAPI

/// The users that may log in with DIGEST-MD5. The mechanism needs their passwords in the clear, so these come from a
/// file on each member and never enter the log.
package struct SASLUsers: Sendable {
    /// Completes a sentence about the file, without quoting its contents.
    package struct Failure: Error, Equatable {
        package let reason: String
    }

    package static let fileBytesMax = 1 << 20
    package private(set) var passwords: [[UInt8]: [UInt8]] = [:]

    package init() {}

    /// Reads the options `user_NAME="PASSWORD"` in the section `Server` of a JAAS file, as ZooKeeper does.
    package init(jaas file: [UInt8]) throws(Failure) {
        for (name, password) in try SASLUsers.options(in: "Server", of: file) where name.starts(with: "user_".utf8) {
            let user = Array(name.dropFirst(5))
            guard !password.isEmpty else { throw Failure(reason: "has a user without a password") }
            guard (1...ZooKeeperLimits.credentialsBytesMax).contains(user.count), !TokenText.occurs(in: user) else {
                throw Failure(reason: "has a user whose name is empty, too long, or a token")
            }
            passwords[user] = password
        }
        guard !passwords.isEmpty else {
            throw Failure(reason: #"names no user; it needs Server { DigestLoginModule required user_NAME="…"; };"#)
        }
    }

    /// Returns the options `NAME="VALUE"` in one section of a JAAS file. A missing value is empty.
    static func options(in wanted: String, of file: [UInt8]) throws(Failure) -> [(name: [UInt8], value: [UInt8])] {
        let words = try SASLUsers.words(of: file)
        var options: [(name: [UInt8], value: [UInt8])] = []
        var section: [UInt8] = []
        for index in words.indices.dropFirst() where !words[index].isText {
            let before = words[index - 1].bytes
            if words[index].bytes == [UInt8(ascii: "{")] { section = before }
            guard words[index].bytes == [UInt8(ascii: "=")], section.elementsEqual(wanted.utf8) else { continue }
            options.append((before, index + 1 < words.count && words[index + 1].isText ? words[index + 1].bytes : []))
        }
        return options
    }

    /// Splits a JAAS file into texts and punctuation, and drops its comments.
    private static func words(of text: [UInt8]) throws(Failure) -> [(bytes: [UInt8], isText: Bool)] {
        var words: [(bytes: [UInt8], isText: Bool)] = []
        var rest = text[...]
        while let byte = rest.first {
            if byte <= 0x20 {
                rest.removeFirst()
            } else if rest.starts(with: "//".utf8) {
                rest = rest.drop { $0 != 0x0A && $0 != 0x0D }
            } else if rest.starts(with: "/*".utf8) {
                rest.removeFirst(2)
                while !rest.isEmpty, !rest.starts(with: "*/".utf8) { rest.removeFirst() }
                rest = rest.dropFirst(2)
            } else if "\"'".utf8.contains(byte) {
                guard let quoted = rest.popQuoted() else { throw Failure(reason: "has a quotation that does not end") }
                words.append((quoted, true))
            } else {
                let word = rest.prefix { $0 > 0x20 && !"{};=\"'".utf8.contains($0) }
                guard !word.starts(with: "“".utf8) else { throw Failure(reason: "has curly quotation marks; use \"") }
                words.append(word.isEmpty ? ([byte], false) : (Array(word), true))
                rest.removeFirst(max(word.count, 1))
            }
        }
        return words
    }
}

/// An argument in a command that a message suggests.
package enum ShellWord {
    /// Quotes an argument for the shell, if necessary.
    package static func quoted(_ word: String) -> String {
        let isPlain = word.utf8.allSatisfy { byte in
            UInt8(ascii: "a")...UInt8(ascii: "z") ~= byte | 0x20 || UInt8(ascii: "-")...UInt8(ascii: ":") ~= byte
                || byte == UInt8(ascii: "_") || byte >= 0x80
        }
        return isPlain ? word : "'\(word.replacing("'", with: "'\\''"))'"
    }
}

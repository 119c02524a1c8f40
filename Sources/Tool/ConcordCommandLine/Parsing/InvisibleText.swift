// Helpers for text that came from a file, with whatever an editor added to it.

extension StringProtocol {
    /// The text without surrounding whitespace or a leading byte-order mark.
    var withoutPadding: String {
        var text = String(drop { $0.isWhitespace || $0 == "\u{FEFF}" })
        while text.last?.isWhitespace == true { text.removeLast() }
        return text
    }
}

extension String {
    /// The text in quotation marks, with invisible characters escaped, followed by their likely cause.
    var quotedForMessage: String {
        var shown = ""
        for scalar in unicodeScalars {
            let category = scalar.properties.generalCategory
            let isInvisible = category == .control || category == .format || scalar.properties.isWhitespace
            shown += isInvisible ? scalar.escaped(asASCII: true) : String(scalar)
        }
        // Neither byte of the byte-order mark of UTF-16 is valid UTF-8.
        if hasPrefix("\u{FFFD}\u{FFFD}") { return "'\(shown)' (probably UTF-16)" }
        if hasPrefix("\u{FEFF}") { return "'\(shown)' (with a byte-order mark)" }
        return unicodeScalars.last == "\r" ? "'\(shown)' (with a Windows line end)" : "'\(shown)'"
    }
}

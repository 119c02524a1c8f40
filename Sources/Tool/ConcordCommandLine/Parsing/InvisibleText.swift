extension String {
    /// The text in quotation marks, with invisible characters escaped, followed by their likely cause.
    var quotedForMessage: String {
        var shown = ""
        for scalar in unicodeScalars {
            let category = scalar.properties.generalCategory
            let isInvisible = category == .control || category == .format || scalar.properties.isWhitespace
            shown += isInvisible ? scalar.escaped(asASCII: true) : String(scalar)
        }
        if hasPrefix("\u{FEFF}") { return "'\(shown)' (with a byte-order mark)" }
        return unicodeScalars.last == "\r" ? "'\(shown)' (with a Windows line end)" : "'\(shown)'"
    }
}

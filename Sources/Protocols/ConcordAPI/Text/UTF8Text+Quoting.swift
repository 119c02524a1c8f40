package import ConcordText

extension UTF8Text {
    /// Quotes request bytes for an error message. They are truncated and escaped so that they cannot inject log lines
    /// or terminal control sequences, and lose their secrets because the message may be logged.
    package static func quoted(_ bytes: ArraySlice<UInt8>, max: Int = 64) -> String {
        var text = "'"
        for byte in TokenText.withoutSecrets(bytes, cutAt: max) {
            if byte >= 0x20 && byte < 0x7F && byte != UInt8(ascii: "\\") && byte != UInt8(ascii: "'") {
                text.unicodeScalars.append(Unicode.Scalar(byte))
            } else {
                text += "\\x" + (byte < 16 ? "0" : "") + String(byte, radix: 16)
            }
        }
        return text + (bytes.count > max ? "…'" : "'")
    }
}

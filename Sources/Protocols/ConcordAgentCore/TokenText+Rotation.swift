package import ConcordAPI

extension TokenText {
    /// Whether the two differ at most in their secrets, as before and after a rotation.
    package static func haveSameID(_ one: String?, _ other: String?) -> Bool {
        one?.dropLast(2 * secretBytes) == other?.dropLast(2 * secretBytes)
    }
}

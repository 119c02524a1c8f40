import ConcordAPI
import ConcordText

/// Suggests corrections for misspelled names.
enum NameSuggestion {
    /// Returns a hint such as `'chldren'; did you mean children?`, or lists the known names if none is close.
    static func advice(for name: ArraySlice<UInt8>, among known: [String]) -> String {
        let quoted = UTF8Text.quoted(name, max: 40)
        guard !known.isEmpty else { return "\(quoted); there are none here" }
        if let nearest = find([UInt8](name), among: known) { return "\(quoted); did you mean \(nearest)?" }
        return "\(quoted); valid names are \(known.joined(separator: ", "))"
    }

    /// Returns the known name with the smallest edit distance, if it is close enough.
    static func find(_ name: [UInt8], among known: [String]) -> String? {
        guard !name.isEmpty, name.count <= 40 else { return nil }
        var nearest: (name: String, distance: Int)?
        for candidate in known {
            let distance = NearestName.distance(name, [UInt8](candidate.utf8))
            if distance < nearest?.distance ?? max(2, min(name.count, candidate.utf8.count) / 2 + 1) {
                nearest = (candidate, distance)
            }
        }
        return nearest?.name
    }
}

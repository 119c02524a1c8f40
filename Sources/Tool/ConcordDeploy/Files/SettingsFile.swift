import ConcordText
import Foundation

/// A file of settings that can be changed without losing its comments. `EnvironmentFile` says what it means.
package struct SettingsFile: Sendable {
    private struct Entry {
        /// The lines as they were written.
        var text: String
        /// `nil` for a comment or an empty line.
        var name: String?
        var value = ""
    }

    private var entries: [Entry] = []

    init(_ settings: KeyValuePairs<String, String>) {
        for (name, value) in settings { self[name] = value }
    }

    package init(_ bytes: [UInt8], named file: String) throws(DeployStop) {
        let lines = Self.lines(of: bytes)
        var assignments: ArraySlice<EnvironmentFile.Assignment>
        do throws(EnvironmentFile.Failure) {
            assignments = try EnvironmentFile(bytes).assignments[...]
        } catch {
            throw .refused("\(file), line \(error.line): \(error.reason)")
        }
        var isContinued = false
        for (index, line) in lines.enumerated() {
            if assignments.first?.line == index + 1, let assignment = assignments.popFirst() {
                entries.append(Entry(text: line, name: assignment.name, value: assignment.value))
            } else if isContinued {
                entries[entries.count - 1].text += "\n" + line
            } else {
                entries.append(Entry(text: line))
                continue
            }
            isContinued = line.last { !$0.isWhitespace } == "\\"
        }
    }

    static func lines(of bytes: [UInt8]) -> [String] {
        let lines = String(decoding: bytes, as: UTF8.self)
            .split(omittingEmptySubsequences: false) { $0 == "\n" || $0 == "\r" || $0 == "\r\n" }
        return lines.dropLast(lines.last == "" ? 1 : 0).map(String.init)
    }

    /// An empty value counts as unset.
    package subscript(name: String) -> String? {
        get { entries.last { $0.name == name }.flatMap { $0.value.isEmpty ? nil : $0.value } }
        set {
            let value = newValue ?? ""
            guard value != self[name] ?? "" else { return }
            let place = entries.firstIndex { $0.name == name } ?? entries.count
            entries.removeAll { $0.name == name }
            if !value.isEmpty {
                entries.insert(Entry(text: "\(name)=\(Self.quoted(value))", name: name, value: value), at: place)
            }
        }
    }

    /// Takes a variable as it is written in another file, where the case of its name may matter.
    mutating func take(_ name: String, from other: SettingsFile) {
        self[name] = nil
        entries += other.entries.filter { $0.name == name }.suffix(1)
    }

    func isOn(_ name: String) -> Bool { ["true", "1", "yes"].contains(self[name]?.lowercased() ?? "") }

    /// The sorted names of the variables that are set.
    var names: [String] { Set(entries.compactMap(\.name)).filter { self[$0] != nil }.sorted() }

    /// The file with the other lines as they were written.
    var bytes: [UInt8] { entries.flatMap { Array("\($0.text)\n".utf8) } }

    /// The file in a form that means the same to systemd, which would skip a line with `export`, for example.
    package var bytesForSystemd: [UInt8] {
        entries.flatMap { entry -> [UInt8] in
            guard let name = entry.name else {
                // Before version 254, systemd continues a comment after a backslash.
                var comment = entry.text.drop { $0 != "#" && $0 != ";" }
                while comment.last == "\\" { comment.removeLast() }
                return Array("\(comment)\n".utf8)
            }
            // The name of another program's variable, such as `https_proxy`, keeps its case.
            let written = entry.text.prefix { $0 != "=" }.split(whereSeparator: \.isWhitespace).last.map(String.init)
            let kept = written.flatMap { $0.uppercased() == name && !name.hasPrefix("CONCORD_") ? $0 : nil }
            return Array("\(kept ?? name)=\(Self.quoted(entry.value))\n".utf8)
        }
    }

    /// Quotes a value so that systemd, a shell and `EnvironmentFile` agree on it.
    private static func quoted(_ value: String) -> String {
        let scalars = value.unicodeScalars
        func isPlain(_ scalar: Unicode.Scalar) -> Bool {
            scalar.isASCII && CharacterSet.alphanumerics.contains(scalar)
                || "-_.,:/=+@%[]".unicodeScalars.contains(scalar)
        }
        if scalars.allSatisfy(isPlain) { return value }
        if !scalars.contains("'") { return "'\(value)'" }
        let escaped = scalars.map { "\"\\$`".unicodeScalars.contains($0) ? "\\\($0)" : "\($0)" }
        return "\"\(escaped.joined())\""
    }
}

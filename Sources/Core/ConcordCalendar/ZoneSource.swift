/// A time-zone database. Paths are relative to its root, which is the empty path.
package protocol ZoneSource {
    /// Returns `nil` if this is not a folder that can be read.
    func names(in folder: String) -> [String]?
    /// Returns at most `limit` bytes, or `nil` if this is not a file that can be read.
    func bytes(of file: String, limit: Int) -> [UInt8]?
}

extension ZoneRules {
    private static let namesOfUTC: Set = ["utc", "etc/utc", "z"]
    /// These files differ from machine to machine, or say that no zone is set.
    private static let machineNames: Set = ["localtime", "local", "posixrules", "factory"]

    /// Finds a zone by its name, in any letter case. The result has the name as the database spells it.
    package static func load(_ name: String, from source: some ZoneSource) throws(CalendarError) -> ZoneRules {
        try checkName(name)
        let wanted = spelling(of: name)
        if namesOfUTC.contains(wanted) { return .utc }
        guard let root = source.names(in: ""), !root.isEmpty else {
            throw CalendarError(
                "the time zone \(name.quotedInMessage) needs a time-zone database; install tzdata or set TZDIR",
                isLocal: true)
        }
        var (file, oldName) = (path(of: wanted, root: root, source), String?.none)
        if file == nil, let link = link(named: wanted, source) {
            file = path(of: spelling(of: link.target), root: root, source)
            oldName = link.name
        }
        guard let file else { throw unknown(name, root: root, source) }
        guard let bytes = source.bytes(of: file, limit: CalendarLimits.zoneFileBytesMax + 1) else {
            guard source.names(in: file) == nil else { throw unknown(name, root: root, source) }
            throw CalendarError("the file of the time zone \(file.quotedInMessage) cannot be read", isLocal: true)
        }
        do {
            return try ZoneRules(name: oldName ?? file, tzif: bytes)
        } catch {
            throw CalendarError(error.message, isLocal: true)
        }
    }

    /// The path is made only of names that the database lists, so it cannot lead out of it.
    private static func path(of wanted: String, root: [String], _ source: some ZoneSource) -> String? {
        var path: [String] = []
        for part in wanted.split(separator: "/") {
            let names = path.isEmpty ? root : source.names(in: path.joined(separator: "/")) ?? []
            guard let found = names.first(where: { $0.lowercased() == part }) else { return nil }
            path.append(found)
        }
        return path.joined(separator: "/")
    }

    /// Debian 13 has no files for old names, but its summary of the database keeps lines such as
    /// `L America/New_York US/Eastern`.
    private static func link(named wanted: String, _ source: some ZoneSource) -> (name: String, target: String)? {
        let summary = source.bytes(of: "tzdata.zi", limit: CalendarLimits.summaryBytesMax) ?? []
        for line in summary.split(separator: UInt8(ascii: "\n")) where line.starts(with: "L ".utf8) {
            let words = String(decoding: line, as: UTF8.self).split(whereSeparator: \.isWhitespace)
            if words.count == 3, words[2].lowercased() == wanted { return (String(words[2]), String(words[1])) }
        }
        return nil
    }

    /// Checks what can be checked without a database.
    package static func checkName(_ name: String) throws(CalendarError) {
        guard name.utf8.count <= CalendarLimits.zoneNameBytesMax else {
            throw CalendarError("the name of a time zone has at most \(CalendarLimits.zoneNameBytesMax) bytes")
        }
        let wanted = spelling(of: name)
        let isWellFormed = wanted.utf8.split(separator: UInt8(ascii: "/"), omittingEmptySubsequences: false).allSatisfy
        {
            $0.first?.isLatinLetter == true
                && $0.allSatisfy { $0.isLatinLetter || $0.isDecimalDigit || "_+-".utf8.contains($0) }
        }
        guard isWellFormed else {
            throw CalendarError("\(name.quotedInMessage) is not the name of a time zone, such as Europe/London or UTC")
        }
        guard !machineNames.contains(wanted) else {
            throw CalendarError(
                "the time zone \(name.quotedInMessage) can differ between machines; name one such as Europe/London")
        }
    }

    /// In lower case, and with `New York` as `new_york`.
    private static func spelling(of name: String) -> String {
        name.lowercased().split(whereSeparator: \.isWhitespace).joined(separator: "_")
    }

    private static func unknown(_ name: String, root: [String], _ source: some ZoneSource) -> CalendarError {
        let city = spelling(of: name).split(separator: "/").last ?? ""
        if let sign = city.dropFirst(3).first, city.hasPrefix("gmt") || city.hasPrefix("utc"), "+-".contains(sign),
            let hours = Int(city.dropFirst(4)), (1...(sign == "+" ? 14 : 12)).contains(hours)
        {
            return CalendarError(
                "there is no time zone \(name.quotedInMessage); name a city, such as Europe/London, or give "
                    + "Etc/GMT\(sign == "+" ? "-" : "+")\(hours), with the opposite sign, for UTC\(sign)\(hours) all year"
            )
        }
        for folder in root.prefix(CalendarLimits.suggestionEntriesMax) where folder.first?.isUppercase == true {
            if let found = source.names(in: folder)?.first(where: { $0.lowercased() == city }) {
                return CalendarError("there is no time zone \(name.quotedInMessage); did you mean \(folder)/\(found)?")
            }
        }
        return CalendarError("there is no time zone \(name.quotedInMessage); zones have names such as Europe/London")
    }
}

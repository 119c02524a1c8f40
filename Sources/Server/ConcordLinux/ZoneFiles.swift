package import ConcordCalendar

/// The machine's time-zone database. Every call reads the disk.
package struct ZoneFiles: ZoneSource, Sendable {
    private let directory: String

    /// - Parameter directory: by default `TZDIR`, or else where the package tzdata puts its files.
    package init(directory: String? = nil) {
        let variable = ProcessEnvironment.variables(prefix: "TZDIR").first { $0.name == "TZDIR" }
        let given = directory ?? variable?.value ?? ""
        self.directory = given.isEmpty ? "/usr/share/zoneinfo" : given
    }

    package func zone(_ name: String) throws(CalendarError) -> ZoneRules { try .load(name, from: self) }

    package func names(in folder: String) -> [String]? { try? Directory("\(directory)/\(folder)").list() }

    /// Follows symbolic links, which the database uses for a zone's other names.
    package func bytes(of file: String, limit: Int) -> [UInt8]? {
        let path = "\(directory)/\(file)"
        guard !Descriptor.isSpecialFile(path) else { return nil }
        return try? File(Descriptor.reading(path), name: file).read(at: 0, count: limit)
    }
}

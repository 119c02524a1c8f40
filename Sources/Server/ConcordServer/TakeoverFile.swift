internal import ConcordAPI
internal import ConcordBytes
internal import ConcordCommandLine
internal import ConcordDrivers
internal import ConcordLinux
internal import ConcordModel

/// The file `takeover`, with what a member of a successor needs to stop the old cluster. See docs/formats.md.
struct TakeoverFile: Equatable {
    /// The peer addresses of the old members. They come from the restore, or from old members that this one has met.
    var addresses: [String] = []
    /// The tags of a `TakeoverNotice`, for each secret with which this member has run.
    var tags: [[UInt8]] = []

    static let name = "takeover"
    private static let bytesMax = 64 << 10

    init(addresses: [String]) { self.addresses = addresses }

    init(in directory: String) throws(SystemError) {
        guard try Directory(directory).list().contains(Self.name) else { return }
        for line in try TextFile.read("\(directory)/\(Self.name)", bytesMax: Self.bytesMax).split(
            whereSeparator: \.isNewline)
        {
            let words = line.split(separator: " ")
            if words.count == 2, words[0] == "peer" { addresses.append(String(words[1])) }
            let halves = words.dropFirst().compactMap { HexadecimalText.number128(ArraySlice($0.utf8)) }
            if words.first == "notice", halves.count == 2 {
                var writer = ByteWriter()
                for half in halves { writer.write(half) }
                tags.append(writer.bytes)
            }
        }
    }

    func write(in directory: String) throws(SystemError) {
        let notices = tags.map { tag in
            var reader = ByteReader(tag)
            return "notice" + (0..<2).map { _ in " " + HexadecimalText.text((try? reader.readUInt128()) ?? 0) }.joined()
        }
        let text = (addresses.map { "peer \($0)" } + notices).map { $0 + "\n" }.joined()
        var file: AtomicFile?
        do throws(AtomicFile.Failure) {
            file = try AtomicFile(for: "\(directory)/\(Self.name)")
            try file?.append(Array(text.utf8))
            try file?.place(replacing: true)
        } catch {
            file?.discard()
            throw SystemError(operation: "write \(directory)/\(Self.name)", text: "\(error)")
        }
    }

    /// Stores the change, if there is one. A failure must not keep a successor from serving, so it is only logged.
    static func update(in directory: String, log: Logger, _ change: (inout TakeoverFile) -> Void) {
        do throws(SystemError) {
            let stored = try TakeoverFile(in: directory)
            var file = stored
            change(&file)
            if file != stored { try file.write(in: directory) }
        } catch {
            log.warning("takeover_file_failed", [("reason", "\(error)")])
        }
    }
}

internal import ConcordAPI
internal import ConcordBytes
internal import ConcordCommandLine
internal import ConcordDrivers
internal import ConcordLinux
internal import ConcordModel
internal import ConcordRaft
internal import ConcordReplica

/// The file `takeover`, with what a member of a successor needs to stop the old cluster. See docs/formats.md.
struct TakeoverFile: Equatable {
    /// The peer addresses of the old members. Only the member that was restored knows them.
    var addresses: [String] = []
    /// The tags of a `TakeoverNotice`, for each secret with which this member has run.
    private var tags: [[UInt8]] = []

    private static let name = "takeover"
    private static let bytesMax = 64 << 10

    init(addresses: [String]) { self.addresses = addresses }

    private init(in directory: String) throws(SystemError) {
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

    /// Gives `peers` the old addresses and notices, and stores the notices of the present secrets. A failure must not
    /// keep a successor from serving.
    static func prepare(_ peers: PeerNetwork, in directory: String, log: Logger) {
        let credentials = peers.credentials
        guard let cluster = credentials.identity.clusterID, cluster.lineage.takeoverMilliseconds != nil else { return }
        let present = [credentials.previousSecret, credentials.secret].compactMap { secret in
            secret.map { TakeoverNotice.tag(of: cluster, secret: $0) }
        }
        do throws(SystemError) {
            let stored = try TakeoverFile(in: directory)
            peers.ancestralAddresses = stored.addresses
            // Anybody can ask for a notice, and must get nothing from which to guess a secret that is in use.
            let retired = stored.tags.filter { !present.contains($0) }.prefix(ServerLimits.takeoverNoticesMax)
            if !retired.isEmpty { peers.credentials.notice = TakeoverNotice(cluster: cluster, tags: Array(retired)) }
            var file = stored
            file.tags = Array(
                (stored.tags + present.filter { !stored.tags.contains($0) }).prefix(ServerLimits.takeoverNoticesMax))
            if file != stored { try file.write(in: directory) }
        } catch {
            log.warning("takeover_file_failed", [("reason", "\(error)")])
        }
    }
}

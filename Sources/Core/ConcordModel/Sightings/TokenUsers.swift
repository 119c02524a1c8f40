package import ConcordBytes

/// An address has shown a token. Times are on the cluster clock.
package struct TokenSighting: Equatable, Sendable {
    /// What the secret was at that time. Raw values are stored on disk.
    package enum Standing: UInt8, Sendable {
        case current = 1
        case old = 2
        case refused = 3
        /// What the address has shown until then no longer counts, even if another member reports it later.
        case gone = 4
    }

    package var address: [UInt8]
    /// Tells the secrets of one token apart; 0 for a certificate.
    package var mark: UInt32
    package var standing: Standing
    /// The first and the latest time.
    package var since: UInt64
    package var at: UInt64

    package init(from address: [UInt8], digest: some Collection<UInt8>, _ standing: Standing, at: UInt64) {
        self.address = Array(address.prefix(SightingLimits.addressBytesMax))
        mark = TokenSighting.mark(of: digest)
        self.standing = standing
        (since, self.at) = (at, at)
    }

    package var isRepeated: Bool { since < at }
    package var isTrouble: Bool { standing == .old || standing == .refused }

    static func mark(of digest: some Collection<UInt8>) -> UInt32 {
        digest.prefix(4).reduce(0) { $0 << 8 | UInt32($1) }
    }

    func encode(into writer: inout ByteWriter) {
        writer.write(address, limit: SightingLimits.addressBytesMax)
        writer.write(mark)
        writer.write(standing.rawValue)
        writer.write(since)
        writer.write(at)
    }

    init(decoding reader: inout ByteReader) throws(ByteError) {
        address = try reader.readBytes(limit: SightingLimits.addressBytesMax)
        mark = try reader.readUInt32()
        guard let standing = Standing(rawValue: try reader.readUInt8()) else { throw .invalid }
        self.standing = standing
        (since, at) = (try reader.readUInt64(), try reader.readUInt64())
    }
}

/// Who has shown one token lately. See docs/internals/decisions/0079.
package struct TokenUsers: Equatable, Sendable {
    package private(set) var sightings: [TokenSighting] = []
    /// The latest uses of any secret and of an old one, and the latest refusal, at any address; 0 for none.
    package private(set) var usedAt: UInt64 = 0
    package private(set) var oldUsedAt: UInt64 = 0
    package private(set) var refusedAt: UInt64 = 0
    /// Those of the latest secrets that have worked.
    private var marks: [UInt32] = []

    /// Whether there may be users for which there was no room.
    package var isCrowded: Bool { sightings.count { $0.standing != .gone } >= SightingLimits.usersMax }

    package init() {}

    /// Takes a sighting, unless it tells little that is new.
    /// - Returns: whether anything has changed.
    @discardableResult package mutating func add(_ seen: TokenSighting) -> Bool {
        guard seen.standing != .gone else {
            let isOver = { (one: TokenSighting) in
                one.address == seen.address && one.standing != .current && one.at <= seen.at
            }
            guard sightings.contains(where: { isOver($0) && $0.isTrouble }) else { return false }
            sightings = sightings.filter { !isOver($0) } + [seen]
            return true
        }
        var isNoted = note(seen)
        if seen.standing != .refused, !marks.contains(seen.mark) {
            marks = marks.suffix(SightingLimits.marksMax - 1) + [seen.mark]
            isNoted = true
        }
        func renew(_ time: inout UInt64, after pause: UInt64) -> Bool {
            guard time < seen.at, isNoted || time == 0 || seen.at - time >= pause else { return false }
            time = seen.at
            return true
        }
        let isRenewed =
            seen.standing == .refused
            ? renew(&refusedAt, after: SightingLimits.useMilliseconds)
            : renew(&usedAt, after: SightingLimits.useMilliseconds)
        return seen.standing == .old && renew(&oldUsedAt, after: SightingLimits.troubleMilliseconds) || isRenewed
            || isNoted
    }

    private mutating func note(_ seen: TokenSighting) -> Bool {
        let isRefused = seen.standing == .refused
        let own = sightings.indices.filter { sightings[$0].address == seen.address }
        // Anybody can be refused, so that counts only for an address or a secret that has worked.
        guard !isRefused || !own.isEmpty || marks.contains(seen.mark) else { return false }
        // Members report in any order.
        guard !own.contains(where: { sightings[$0].since > seen.at }),
            !seen.isTrouble || !own.contains(where: { sightings[$0].standing == .gone && sightings[$0].at == seen.at })
        else { return false }
        let same = own.filter { sightings[$0].mark == seen.mark || isRefused && sightings[$0].standing == .refused }
        if let known = same.first(where: { sightings[$0].standing == seen.standing }) {
            let pause = seen.standing == .current ? SightingLimits.useMilliseconds : SightingLimits.troubleMilliseconds
            let isFirstRepeat = isRefused && !sightings[known].isRepeated
            guard
                seen.at.reduced(by: sightings[known].at) >= (isFirstRepeat ? SightingLimits.repeatMilliseconds : pause)
            else { return false }
            (sightings[known].mark, sightings[known].at) = (seen.mark, seen.at)
            return true
        }
        // The first use of the present secret shows that the address has followed.
        for replaced in (seen.standing == .current ? own : same).reversed() { sightings.remove(at: replaced) }
        guard sightings.count < SightingLimits.usersMax || makeRoom(for: seen) else { return false }
        sightings.append(seen)
        return true
    }

    /// Trouble goes first. Otherwise only a sighting that has not been renewed gives way, so that a large fleet causes no
    /// more writes than a small one.
    private mutating func makeRoom(for seen: TokenSighting) -> Bool {
        let spare = sightings.indices.filter {
            seen.at.reduced(by: sightings[$0].at) >= 2 * SightingLimits.useMilliseconds
                && (seen.standing != .current || sightings[$0].standing == .current
                    || seen.at.reduced(by: sightings[$0].at) >= SightingLimits.placeMilliseconds)
                || seen.standing != .current && sightings[$0].standing == .current
        }
        let gone = sightings.firstIndex { $0.standing == .gone }
        guard let oldest = gone ?? spare.min(by: { sightings[$0].at < sightings[$1].at }) else { return false }
        sightings.remove(at: oldest)
        return true
    }

    /// Those whose secret ends with the overlap of a rotation. They may not have called since that began.
    package func behind(_ token: AccessToken, clock: UInt64) -> [TokenSighting] {
        guard clock < token.previousRefusedAt ?? 0, token.proof != .digest(token.previousDigest) else { return [] }
        let previous = TokenSighting.mark(of: token.previousDigest)
        return sightings.filter {
            $0.mark == previous && [.current, .old].contains($0.standing) && !hasFollowed($0, clock: clock)
        }
    }

    /// Those who have been refused lately, and would be again.
    package func lockedOut(of token: AccessToken?, clock: UInt64) -> [TokenSighting] {
        var present: UInt32?
        if case .digest(let digest)? = token?.proof, clock < token?.refusedAt ?? .max {
            present = TokenSighting.mark(of: digest)
        }
        return sightings.filter {
            $0.standing == .refused && $0.mark != present
                && clock.reduced(by: $0.at) < SightingLimits.refusalMilliseconds
                && !hasFollowed($0, clock: clock)
        }
    }

    private func hasFollowed(_ seen: TokenSighting, clock: UInt64) -> Bool {
        clock.reduced(by: seen.at) >= SightingLimits.sharedAddressMilliseconds
            && sightings.contains {
                $0.address == seen.address && $0 != seen && $0.standing == .current && $0.at > seen.at
            }
    }

    /// The latest time at which a known user has shown an old or a refused secret.
    package var troubledAt: UInt64? { sightings.filter(\.isTrouble).map(\.at).max() }

    package func encode(into writer: inout ByteWriter) {
        for time in [usedAt, oldUsedAt, refusedAt] { writer.write(time) }
        writer.write(UInt32(marks.count))
        for mark in marks { writer.write(mark) }
        writer.write(UInt32(sightings.count))
        for seen in sightings { seen.encode(into: &writer) }
    }

    package init(decoding reader: inout ByteReader) throws(ByteError) {
        (usedAt, oldUsedAt, refusedAt) = (try reader.readUInt64(), try reader.readUInt64(), try reader.readUInt64())
        for _ in 0..<(try reader.readCount(limit: SightingLimits.marksMax, bytesEach: 4)) {
            marks.append(try reader.readUInt32())
        }
        for _ in 0..<(try reader.readCount(limit: SightingLimits.usersMax, bytesEach: 25)) {
            sightings.append(try TokenSighting(decoding: &reader))
        }
    }
}

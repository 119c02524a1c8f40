import ConcordBytes
package import ConcordModel

/// The applied cluster membership and the membership change in progress, if any.
///
/// A command records the requested change here, and the leader carries it out by appending configuration entries.
/// Because the request is replicated, any later leader can finish it.
package struct Membership: Equatable, Sendable {
    /// The last applied configuration, sorted by id.
    package private(set) var members: [ClusterMember] = []
    package private(set) var change: MemberChange?
    /// The number of the most recently started change.
    package private(set) var lastNumber: UInt64 = 0
    /// The sorted ids of removed members. An id can never rejoin, because a stale copy of its data directory could have
    /// forgotten a vote or an acknowledgement (as in RethinkDB 2.2.3). Any member can therefore safely notify these ids
    /// of their removal.
    package private(set) var former: [UInt128] = []
    /// A leader reports them, so that every member dials them, and the next restore finds them.
    package private(set) var ancestors = AncestralAddresses()
    /// The cluster clock at which this cluster took over. Unlike the time in its id, it owes nothing to a wall clock.
    package private(set) var takeoverClock: UInt64?
    private(set) var digest: UInt128 = 0

    init() {}

    package var isJoint: Bool {
        members.contains { $0.role == .incoming || $0.role == .outgoing }
    }

    package func wasMember(_ id: UInt128) -> Bool {
        former.binarySearch(id).isFound
    }

    // MARK: Commands

    /// Validates and starts a membership change, and returns its number.
    mutating func begin(_ requested: ChangeMembersOperation, at level: UInt16) throws(RefusalError) -> UInt64 {
        guard !requested.isEmpty, !requested.hasDuplicates else { throw RefusalError(.invalidRequest) }
        guard change == nil, !isJoint else { throw RefusalError(.memberChangeUnderWay, number: change?.number) }
        for id in requested.remove where !members.contains(where: { $0.id == id }) {
            throw RefusalError(.memberNotFound)
        }
        let assignments = requested.assignments
        let named = members.map(\.id) + requested.add.map(\.id)
        guard assignments.members.allSatisfy(named.contains) else { throw RefusalError(.memberNotFound) }
        // A successor may have the address of the member that it replaces, since the handshake tells them apart.
        let replaced = level >= MemberAssignments.featureLevel ? requested.remove : []
        for addition in requested.add {
            let isKnown = members.contains { member in
                member.id == addition.id || member.address == addition.peerAddress && !replaced.contains(member.id)
            }
            guard !isKnown, !wasMember(addition.id) else { throw RefusalError(.memberKnown) }
        }
        guard members.count + requested.add.count <= ModelLimits.membersMax else {
            throw RefusalError(.limitExceeded, number: UInt64(ModelLimits.membersMax))
        }
        guard former.count + members.count + requested.add.count <= StateLimits.formerMembersMax else {
            throw RefusalError(.limitExceeded, number: UInt64(StateLimits.formerMembersMax))
        }
        let begun = MemberChange(
            number: lastNumber + 1, add: requested.add, remove: requested.remove, assignments: assignments)
        let leaving = requested.remove + assignments.observers
        let votersLeft = members.count { $0.role == .voter && !leaving.contains($0.id) }
        guard votersLeft + begun.newVoters.count > 0 else { throw RefusalError(.noVoterLeft) }
        lastNumber += 1
        change = begun
        endChangeIfDone()
        digest = recomputedDigest
        return lastNumber
    }

    /// Cancels the change in progress and returns its number.
    mutating func cancel() throws(RefusalError) -> UInt64 {
        guard let present = change, !present.isCancelled else { throw RefusalError(.noMemberChange) }
        guard !isJoint else { throw RefusalError(.memberChangeNotCancellable, number: present.number) }
        change?.isCancelled = true
        endChangeIfDone()
        digest = recomputedDigest
        return present.number
    }

    // MARK: Member info

    /// Stores a member's self-reported info. Duplicate addresses are allowed, since two members may be swapping
    /// addresses and the handshake identifies the peer.
    mutating func updateInfo(_ update: MemberInfoOperation) throws(RefusalError) {
        guard let position = members.firstIndex(where: { $0.id == update.member }) else {
            throw RefusalError(.memberNotFound)
        }
        if let known = members[position].info, known.boot > update.info.boot { throw RefusalError(.memberInfoOutdated) }
        members[position].info = update.info
        if !update.ancestors.isEmpty { ancestors = update.ancestors }
        digest = recomputedDigest
    }

    // MARK: Configurations

    /// Adopts an applied configuration or the initial one.
    mutating func configure(_ configuration: [ClusterMember]) {
        for member in members where !configuration.contains(where: { $0.id == member.id }) {
            let (position, isFound) = former.binarySearch(member.id)
            if !isFound { former.insert(member.id, at: position) }
        }
        let before = members
        members = configuration.map { member in
            var member = member
            member.info = before.first { $0.id == member.id }?.info
            member.priority = before.first { $0.id == member.id }?.priority ?? member.priority
            return member
        }
        endChangeIfDone()
        digest = recomputedDigest
    }

    /// Sets the initial configuration of a cluster restored from backup. The old members become former members, so
    /// their data directories cannot join the new cluster.
    mutating func resetForNewCluster(_ configuration: [ClusterMember], takeoverClock: UInt64?) {
        self.takeoverClock = takeoverClock
        ancestors = AncestralAddresses()
        change = nil
        configure(configuration)
    }

    private mutating func endChangeIfDone() {
        guard let change, !isJoint else { return }
        func role(_ id: UInt128) -> ClusterMember.Role? { members.first { $0.id == id }?.role }
        let isDone =
            change.isCancelled
            ? !members.contains { $0.role == .learner }
            : change.newVoters.allSatisfy { role($0) == .voter } && change.remove.allSatisfy { role($0) == nil }
                && change.assignments.observers.allSatisfy { role($0) == .observer }
        guard isDone else { return }
        self.change = nil
        for priority in change.assignments.priorities where !change.isCancelled {
            guard let position = members.firstIndex(where: { $0.id == priority.member }) else { continue }
            members[position].priority = priority.value
        }
    }

    // MARK: Encoding

    private enum Flag {
        /// In a member's role.
        static let hasPriority: UInt8 = 0x80
        // These three follow the former members.
        static let hasChange: UInt8 = 1
        static let hasAncestors: UInt8 = 2
        static let hasTakenOver: UInt8 = 4
        // These two are in a change.
        static let isCancelled: UInt8 = 1
        static let hasAssignments: UInt8 = 2
    }

    /// The lowest feature level whose builds can decode this.
    var featureLevel: UInt16 {
        guard ancestors.isEmpty, takeoverClock == nil else { return AncestralAddresses.featureLevel }
        let isPlain = members.allSatisfy { $0.role != .observer && $0.priority == MemberAssignments.defaultPriority }
        return isPlain && change?.assignments.isEmpty != false ? 1 : MemberAssignments.featureLevel
    }

    /// The digest of the encoded membership. It is 0 when empty, so it adds nothing to the state hash.
    var recomputedDigest: UInt128 {
        guard !members.isEmpty || !former.isEmpty || lastNumber > 0 else { return 0 }
        var writer = ByteWriter()
        writer.write(StateHash.membershipTag)
        encode(into: &writer)
        // Omit the infos if there are none, so that the digest matches builds that predate them.
        if members.contains(where: { $0.info != nil }) { encodeInfos(into: &writer) }
        return SipHash128.hash(writer.bytes)
    }

    func encode(into writer: inout ByteWriter) {
        writer.write(lastNumber)
        writer.write(UInt32(members.count))
        for member in members {
            let hasPriority = member.priority != MemberAssignments.defaultPriority
            writer.write(member.role.rawValue | (hasPriority ? Flag.hasPriority : 0))
            MemberAddition(id: member.id, name: member.name, peerAddress: member.peerAddress).encode(into: &writer)
            if hasPriority { writer.write(member.priority) }
        }
        writer.write(UInt32(former.count))
        for id in former { writer.write(id) }
        writer.write(
            (change == nil ? 0 : Flag.hasChange) | (ancestors.isEmpty ? 0 : Flag.hasAncestors)
                | (takeoverClock == nil ? 0 : Flag.hasTakenOver))
        ancestors.encode(into: &writer)
        if let takeoverClock { writer.write(takeoverClock) }
        guard let change else { return }
        writer.write(
            (change.isCancelled ? Flag.isCancelled : 0) | (change.assignments.isEmpty ? 0 : Flag.hasAssignments))
        change.operation.encode(into: &writer)
    }

    /// Encodes each member's optional info. Version 1 images do not have this section.
    func encodeInfos(into writer: inout ByteWriter) {
        for member in members {
            writer.write(member.info != nil)
            member.info?.encode(into: &writer)
        }
    }

    mutating func readInfos(_ reader: inout ByteReader) throws(ByteError) {
        for position in members.indices where try reader.readBool() {
            members[position].info = try MemberInfo(decoding: &reader)
        }
        digest = recomputedDigest
    }

    /// Decodes a membership. Only one change runs at a time, so its number is always `lastNumber` and is not stored.
    init(decoding reader: inout ByteReader) throws(ByteError) {
        lastNumber = try reader.readUInt64()
        guard lastNumber <= StateImage.numberMax else { throw .tooLong }
        let each = 1 + MemberAddition.encodedBytesMin
        for _ in 0..<(try reader.readCount(limit: ModelLimits.membersMax, bytesEach: each)) {
            let flagged = try reader.readUInt8()
            guard let role = ClusterMember.Role(rawValue: flagged & ~Flag.hasPriority) else { throw .invalid }
            let read = try MemberAddition(decoding: &reader)
            if let last = members.last, last.id >= read.id { throw .invalid }
            members.append(
                ClusterMember(id: read.id, name: read.name, peerAddress: read.peerAddress, role: role))
            guard flagged & Flag.hasPriority != 0 else { continue }
            let priority = try reader.readUInt8()
            guard priority <= MemberAssignments.priorityMax, priority != MemberAssignments.defaultPriority else {
                throw .invalid
            }
            members[members.count - 1].priority = priority
        }
        for _ in 0..<(try reader.readCount(limit: StateLimits.formerMembersMax, bytesEach: 16)) {
            let id = try reader.readUInt128()
            if let last = former.last, last >= id { throw .invalid }
            former.append(id)
        }
        for member in members where wasMember(member.id) { throw .invalid }
        let parts = try reader.readFlags(Flag.hasChange | Flag.hasAncestors | Flag.hasTakenOver)
        if parts & Flag.hasAncestors != 0 { ancestors = try AncestralAddresses(decoding: &reader) }
        if parts & Flag.hasTakenOver != 0 { takeoverClock = try reader.readNumber() }
        if parts & Flag.hasChange != 0 {
            let flags = try reader.readFlags(Flag.isCancelled | Flag.hasAssignments)
            let requested = try ChangeMembersOperation(
                decoding: &reader, hasAssignments: flags & Flag.hasAssignments != 0)
            guard lastNumber > 0, !requested.isEmpty, !requested.hasDuplicates else { throw .invalid }
            change = MemberChange(
                number: lastNumber, add: requested.add, remove: requested.remove, assignments: requested.assignments,
                isCancelled: flags & Flag.isCancelled != 0)
        }
        digest = recomputedDigest
    }
}

extension [UInt128] {
    /// Returns the position of `id`, or its insertion point if it is absent.
    fileprivate func binarySearch(_ id: UInt128) -> (position: Int, isFound: Bool) {
        var (low, high) = (0, count)
        while low < high {
            let middle = (low + high) / 2
            if self[middle] < id { low = middle + 1 } else { high = middle }
        }
        return (low, low < count && self[low] == id)
    }
}

extension StateMachine {
    /// The applied membership and the change in progress.
    package var members: Membership { membership }

    /// Adopts an applied configuration or the initial one.
    /// - Parameter configuration: the members, sorted by id.
    package mutating func configure(_ configuration: [ClusterMember]) {
        membership.configure(configuration)
    }

    /// Returns the outcome of a membership command. The revision does not advance, since watchers see no change.
    func membershipChanged(_ status: OperationResult.Status, _ number: UInt64?) -> Outcome {
        let result = OperationResult(status: status, key: .root, node: nil, number: number.map { Int64($0) })
        return Outcome(revision: revision, verdict: .applied([result]))
    }
}

extension ClusterMember {
    /// The member's latest known peer address.
    package var address: String { info?.peerAddress ?? peerAddress }
}

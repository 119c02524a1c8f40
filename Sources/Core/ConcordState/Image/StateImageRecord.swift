import ConcordBytes
import ConcordModel

/// A decoded image record, not yet validated against the other records.
enum StateImageRecord {
    struct Globals {
        /// The image format version.
        var version: UInt16
        var featureLevel: UInt16
        var revision: UInt64
        var epoch: UInt64
        var clock: UInt64
        var floor: UInt64
        var hash: UInt128
        var settings: [SettingValue]
        var membership: Membership
        /// The number of records of each kind after the globals, in `StateImage.Kind` order.
        var counts: [UInt64]
    }

    indirect case globals(Globals)
    /// A globals record with an unsupported format version.
    case newer(UInt16)
    case node(NodeRecord)
    case directory(DirectoryRecord)
    case event(RetainedEvent)
    case origin(OriginRecord)
    case client(ClientRecord)
    case outcome(OutcomeRecord)
    case lease(LeaseRecord)
    case lock(LockRecord)
    case waiter(LockWaiterRecord)
    case pathGuard(GuardRecord)
    case topic(TopicRecord)
    case message(MessageRecord)
    case deadline(DeadlineRecord)
    case role(AccessRole)
    case token(AccessToken)
    case etcd(EtcdSpace)
    case room(Room)
    case quota(QuotaRecord)
    case charge(ChargeRecord)
    case revocation(RevocationRecord)
    case users(UsersRecord)
    case backups(BackupHistory)
    case move(Move)
    case loginRule(LoginRule)

    /// - Parameter hasShares: whether the feature level allows accounts.
    init(decoding reader: inout ByteReader, hasShares: Bool) throws(ByteError) {
        guard let kind = StateImage.Kind(rawValue: try reader.readUInt8()) else { throw .invalid }
        switch kind {
        case .globals:
            let version = try reader.readUInt16()
            let isKnown = StateImage.oldestVersion...StateImage.version ~= version
            self = isKnown ? .globals(try Globals(version, decoding: &reader)) : .newer(version)
        case .node: self = .node(try NodeRecord(decoding: &reader))
        case .directory: self = .directory(try DirectoryRecord(decoding: &reader))
        case .event: self = .event(try RetainedEvent(decoding: &reader))
        case .origin: self = .origin(try OriginRecord(decoding: &reader))
        case .client: self = .client(try ClientRecord(decoding: &reader, hasShares: hasShares))
        case .outcome: self = .outcome(try OutcomeRecord(decoding: &reader, hasShares: hasShares))
        case .lease: self = .lease(try LeaseRecord(decoding: &reader))
        case .lock: self = .lock(try LockRecord(decoding: &reader))
        case .waiter: self = .waiter(try LockWaiterRecord(decoding: &reader))
        case .pathGuard: self = .pathGuard(try GuardRecord(decoding: &reader))
        case .topic: self = .topic(try TopicRecord(decoding: &reader))
        case .message: self = .message(try MessageRecord(decoding: &reader))
        case .deadline:
            let deadline = try reader.readUInt64()
            self = .deadline(DeadlineRecord(key: try reader.readKey(), deadline: deadline))
        case .role: self = .role(try AccessRole(decoding: &reader))
        case .token: self = .token(try AccessToken(decoding: &reader))
        case .etcd: self = .etcd(try EtcdSpace(decoding: &reader))
        case .room: self = .room(try Room(decoding: &reader))
        case .quota: self = .quota(try QuotaRecord(decoding: &reader))
        case .charge: self = .charge(try ChargeRecord(decoding: &reader))
        case .revocation: self = .revocation(try RevocationRecord(decoding: &reader))
        case .users: self = .users(try UsersRecord(decoding: &reader))
        case .move: self = .move(try Move(decoding: &reader))
        case .loginRule: self = .loginRule(try LoginRule(decoding: &reader))
        case .backups: self = .backups(try BackupHistory(decoding: &reader))
        }
    }
}

extension ByteReader {
    /// Reads a number bounded by `StateImage.numberMax`, so that adding two of them cannot overflow.
    mutating func readNumber() throws(ByteError) -> UInt64 {
        let number = try readUInt64()
        guard number <= StateImage.numberMax else { throw .tooLong }
        return number
    }

    mutating func readKey() throws(ByteError) -> [UInt8] {
        try readBytes(limit: ModelLimits.keyBytesMax)
    }

    mutating func readValue(_ isThere: Bool) throws(ByteError) -> [UInt8]? {
        isThere ? try readBytes(limit: ModelLimits.valueBytesMax) : nil
    }

    mutating func readFlags(_ all: UInt8) throws(ByteError) -> UInt8 {
        let flags = try readUInt8()
        guard flags & ~all == 0 else { throw .invalid }
        return flags
    }
}

// MARK: - Globals

extension StateImageRecord.Globals {
    func encode(into writer: inout ByteWriter) {
        writer.write(StateImage.Kind.globals.rawValue)
        writer.write(version)
        writer.write(featureLevel)
        writer.write(revision)
        writer.write(epoch)
        writer.write(clock)
        writer.write(floor)
        writer.write(hash)
        writer.write(UInt32(settings.count))
        for value in settings {
            writer.write(value.setting.rawValue)
            writer.write(value.value)
        }
        membership.encode(into: &writer)
        if version >= 2 { membership.encodeInfos(into: &writer) }
        for count in counts { writer.write(count) }
    }

    /// Decodes the fields that follow the version.
    fileprivate init(_ version: UInt16, decoding reader: inout ByteReader) throws(ByteError) {
        self.version = version
        featureLevel = try reader.readUInt16()
        revision = try reader.readNumber()
        epoch = try reader.readNumber()
        clock = try reader.readNumber()
        floor = try reader.readNumber()
        hash = try reader.readUInt128()
        settings = []
        for _ in 0..<(try reader.readCount(limit: ModelLimits.settingsPerCommandMax, bytesEach: 10)) {
            guard let setting = Setting(rawValue: try reader.readUInt16()) else { throw .invalid }
            settings.append(SettingValue(setting, try reader.readUInt64()))
        }
        membership = try Membership(decoding: &reader)
        if version >= 2 { try membership.readInfos(&reader) }
        counts = []
        for _ in StateImage.Kind.all(in: version).dropFirst() { counts.append(try reader.readNumber()) }
    }
}

// MARK: - The tree

extension NodeRecord {
    func encode(into writer: inout ByteWriter) {
        writer.write(StateImage.Kind.node.rawValue)
        writer.write(
            (body.hasValue ? StateImage.NodeFlag.hasValue : 0) | (isCounted ? StateImage.NodeFlag.isCounted : 0)
                | (body.hasLease ? StateImage.NodeFlag.hasLease : 0)
                | (body.hasAttributes ? StateImage.NodeFlag.hasAttributes : 0)
                | (body.isCondensed ? StateImage.NodeFlag.isCondensed : 0))
        writer.write(createRevision)
        writer.write(modifyRevision)
        writer.write(version)
        body.encode(contents: body, into: &writer)
    }

    fileprivate init(decoding reader: inout ByteReader) throws(ByteError) {
        let flags = try reader.readFlags(StateImage.NodeFlag.all)
        let (create, modify, version) = (try reader.readNumber(), try reader.readNumber(), try reader.readNumber())
        let body = try Body(
            decoding: &reader, hasValue: flags & StateImage.NodeFlag.hasValue != 0,
            hasLease: flags & StateImage.NodeFlag.hasLease != 0,
            hasAttributes: flags & StateImage.NodeFlag.hasAttributes != 0,
            isCondensed: flags & StateImage.NodeFlag.isCondensed != 0)
        self.init(
            body: body, isCounted: flags & StateImage.NodeFlag.isCounted != 0,
            createRevision: create, modifyRevision: modify, version: version, lastEvent: 0)
    }
}

extension ChildCounters {
    fileprivate func encode(into writer: inout ByteWriter) {
        writer.write(childRevision)
        writer.write(childVersion)
        writer.write(childrenCount)
    }

    fileprivate init(decoding reader: inout ByteReader) throws(ByteError) {
        childRevision = try reader.readNumber()
        childVersion = try reader.readNumber()
        childrenCount = try reader.readNumber()
    }
}

extension DirectoryRecord {
    func encode(into writer: inout ByteWriter) {
        writer.write(StateImage.Kind.directory.rawValue)
        counters.encode(into: &writer)
        writer.write(sequence)
        writer.writeBytes(key)
    }

    fileprivate init(decoding reader: inout ByteReader) throws(ByteError) {
        let counters = try ChildCounters(decoding: &reader)
        let sequence = try reader.readUInt64()
        // Sequential names use positive `Int64` values.
        guard sequence <= UInt64(Int64.max) else { throw .tooLong }
        self.init(key: try reader.readKey(), nodeExists: true, counters: counters, sequence: sequence)
    }
}

// MARK: - The history

extension RetainedEvent {
    func encode(into writer: inout ByteWriter) {
        typealias Flag = StateImage.EventFlag
        writer.write(StateImage.Kind.event.rawValue)
        var flags: UInt8 = 0
        if isCreation { flags |= Flag.isCreation }
        if isDeletion { flags |= Flag.isDeletion }
        if isCounted { flags |= Flag.isCounted }
        if changesChildren { flags |= Flag.changesChildren }
        if before?.hasValue == true { flags |= Flag.hadValue }
        if before?.hasLease == true { flags |= Flag.hadLease }
        if before?.hasAttributes == true { flags |= Flag.hadAttributes }
        if before?.isCondensed == true { flags |= Flag.wasCondensed }
        writer.write(flags)
        writer.write(cause.rawValue)
        writer.write(revision)
        writer.write(wallMilliseconds)
        writer.write(createRevision)
        writer.write(version)
        writer.write(previousRevision)
        if changesChildren { parentBefore.encode(into: &writer) }
        if isDeletion { ownBefore.encode(into: &writer) }
        body.encode(contents: before, into: &writer)
    }

    /// Decodes an event. `after` is a placeholder until the key's next event or live node supplies the value.
    fileprivate init(decoding reader: inout ByteReader) throws(ByteError) {
        typealias Flag = StateImage.EventFlag
        let flags = try reader.readFlags(Flag.all)
        func has(_ flag: UInt8) -> Bool { flags & flag != 0 }
        guard let cause = EventCause(rawValue: try reader.readUInt8()),
            !has(Flag.isCreation)
                || !has(Flag.isDeletion | Flag.hadValue | Flag.hadLease | Flag.hadAttributes | Flag.wasCondensed)
        else { throw .invalid }
        let revision = try reader.readNumber()
        let wallMilliseconds = try reader.readUInt64()
        let (create, version, previous) = (try reader.readNumber(), try reader.readNumber(), try reader.readNumber())
        let parentBefore = has(Flag.changesChildren) ? try ChildCounters(decoding: &reader) : .none
        let ownBefore = has(Flag.isDeletion) ? try ChildCounters(decoding: &reader) : .none
        guard ownBefore.childrenCount == 0 else { throw .invalid }
        let body = try Body(
            decoding: &reader, hasValue: has(Flag.hadValue), hasLease: has(Flag.hadLease),
            hasAttributes: has(Flag.hadAttributes), isCondensed: has(Flag.wasCondensed))
        self.init(
            revision: revision, wallMilliseconds: wallMilliseconds,
            after: has(Flag.isDeletion) ? nil : body,
            before: has(Flag.isCreation) ? nil : body, createRevision: create,
            version: version, previousRevision: previous, cause: cause, isCounted: has(Flag.isCounted),
            changesChildren: has(Flag.changesChildren), previousOfKey: 0, previousOfParent: 0,
            parentBefore: parentBefore,
            ownBefore: ownBefore)
    }
}

// MARK: - The idempotency tables

extension OriginRecord {
    func encode(into writer: inout ByteWriter) {
        writer.write(StateImage.Kind.origin.rawValue)
        writer.writeRaw(key)
        writer.write(boot)
        writer.write(done)
        writer.write(openCount)
    }

    fileprivate init(decoding reader: inout ByteReader) throws(ByteError) {
        let key = try reader.readBytes(count: IdempotencyTables.idBytes)
        self.init(
            key: key, boot: try reader.readUInt64(), done: try reader.readUInt64(),
            openCount: try reader.readNumber())
    }
}

extension ClientRecord {
    func encode(into writer: inout ByteWriter) {
        writer.write(StateImage.Kind.client.rawValue)
        writer.writeRaw(key)
        writer.write(done)
        writer.write(lastSeen)
        writer.write(queuedAt)
        writer.write(openCount | (account == .common ? 0 : StateImage.clientHasAccount))
        if account != .common { writer.write(account.rawValue) }
    }

    fileprivate init(decoding reader: inout ByteReader, hasShares: Bool) throws(ByteError) {
        let key = try reader.readBytes(count: IdempotencyTables.idBytes)
        self.init(
            key: key, done: try reader.readUInt64(), lastSeen: try reader.readNumber(),
            queuedAt: try reader.readNumber(), openCount: try reader.readUInt64())
        if hasShares, openCount >= StateImage.clientHasAccount {
            openCount -= StateImage.clientHasAccount
            account = try reader.readAccount()
        }
        guard openCount <= StateImage.numberMax else { throw .tooLong }
    }
}

extension OutcomeRecord {
    func encode(into writer: inout ByteWriter) {
        writer.write(StateImage.Kind.outcome.rawValue)
        writer.write(outcome.verdict.byte)
        writer.write(outcome.setting?.rawValue ?? 0)
        writer.write(outcome.revision)
        let number: UInt8 = outcome.number == nil ? 0 : StateImage.OutcomeFlag.hasNumber
        let steps: UInt8 = outcome.stepResults.isEmpty ? 0 : StateImage.OutcomeFlag.hasStepResults
        let charged: UInt8 = account == .common ? 0 : StateImage.OutcomeFlag.hasAccount
        writer.write(number | steps | charged | (outcome.wasReplay ? StateImage.OutcomeFlag.wasReplay : 0))
        if let number = outcome.number { writer.write(number) }
        writer.write(operationHash)
        writer.write(storedAt)
        if account != .common { writer.write(account.rawValue) }
        writer.writeBytes(key)
        guard !outcome.stepResults.isEmpty else { return }
        writer.write(UInt32(outcome.stepResults.count))
        for result in outcome.stepResults { result.encode(into: &writer) }
    }

    fileprivate init(decoding reader: inout ByteReader, hasShares: Bool) throws(ByteError) {
        guard let verdict = StoredOutcome.Verdict(byte: try reader.readUInt8()) else { throw .invalid }
        let settingNumber = try reader.readUInt16()
        let setting = Setting(rawValue: settingNumber)
        guard settingNumber == 0 || setting != nil else { throw .invalid }
        let revision = try reader.readNumber()
        let flags = try reader.readFlags(
            StateImage.OutcomeFlag.withoutAccount | (hasShares ? StateImage.OutcomeFlag.hasAccount : 0))
        let number = flags & StateImage.OutcomeFlag.hasNumber == 0 ? nil : try reader.readUInt64()
        let (hash, storedAt) = (try reader.readUInt128(), try reader.readNumber())
        let account = flags & StateImage.OutcomeFlag.hasAccount == 0 ? Account.common : try reader.readAccount()
        let key = try reader.readBytes(limit: 1 + ModelLimits.idempotencyKeyBytesMax + IdempotencyTables.suffixBytes)
        var outcome = StoredOutcome(
            revision: revision, verdict: verdict, number: number, setting: setting,
            wasReplay: flags & StateImage.OutcomeFlag.wasReplay != 0)
        if flags & StateImage.OutcomeFlag.hasStepResults != 0 {
            let count = try reader.readCount(limit: ModelLimits.stepsPerCommandMax, bytesEach: 4)
            guard count > 0 else { throw .invalid }
            outcome.stepResults.reserveCapacity(count)
            for _ in 0..<count { outcome.stepResults.append(try StoredOutcome.StepResult(decoding: &reader)) }
        }
        self.init(key: key, outcome: outcome, operationHash: hash, storedAt: storedAt, account: account)
    }
}

extension StoredOutcome.StepResult {
    fileprivate func encode(into writer: inout ByteWriter) {
        writer.write(step)
        writer.write(status.rawValue)
        writer.write(number == nil ? 0 : StateImage.OutcomeFlag.hasNumber)
        if let number { writer.write(UInt64(bitPattern: number)) }
    }

    fileprivate init(decoding reader: inout ByteReader) throws(ByteError) {
        let step = try reader.readUInt16()
        guard let status = OperationResult.Status(rawValue: try reader.readUInt8()) else { throw .invalid }
        let hasNumber = try reader.readFlags(StateImage.OutcomeFlag.hasNumber) != 0
        self.init(number: hasNumber ? Int64(bitPattern: try reader.readUInt64()) : nil, status: status, step: step)
    }
}

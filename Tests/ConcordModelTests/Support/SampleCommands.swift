import ConcordBytes
import ConcordModel

/// Generates random commands from a seed.
struct SampleCommands {
    var random: SeededRandom

    init(seed: UInt64) {
        random = SeededRandom(seed: seed)
    }

    mutating func command() -> Command {
        Command(
            operation: operation(),
            origin: random.chance(percent: 50)
                ? Origin(member: huge(), boot: number(), sequence: number(), done: number()) : nil,
            retry: retry(),
            principal: random.chance(percent: 30) ? bytes(1...ModelLimits.principalBytesMax) : [],
            requiredEpoch: random.chance(percent: 30) ? Epoch(number()) : nil,
            featureLevel: UInt16(truncatingIfNeeded: random.next()),
            wallMilliseconds: number(),
            tokens: random.chance(percent: 20)
                ? (0...random.below(3)).map { _ in LockToken(lock: key(), token: Revision(number())) } : [])
    }

    mutating func operation() -> Operation {
        switch random.below(18) {
        case 17: .undo(UndoOperation((0..<random.below(3)).map { _ in undoStep() }, isCheck: random.below(2) == 0))
        case 13: .expireNodes
        case 14...16: .zooKeeper(zooKeeperOperation())
        case 8: .lease(leaseOperation())
        case 9: .lock(lockOperation())
        case 10: .pathGuard(random.chance(percent: 50) ? .set(key(), lock: key()) : .remove(key()))
        case 11: .service(serviceOperation())
        case 0:
            .put(
                PutOperation(
                    key: key(), value: value(), condition: condition(), createsParents: random.chance(percent: 50),
                    needsParent: random.chance(percent: 50), owner: owner()))
        case 1:
            .createSequential(
                CreateSequentialOperation(
                    parent: key(), prefix: bytes(0...12), value: value(), width: UInt8(1 + random.below(20)),
                    createsParents: random.chance(percent: 50), owner: owner()))
        case 2:
            .increment(
                IncrementOperation(key: key(), amount: Int64(bitPattern: random.next()), condition: condition()))
        case 3:
            .delete(
                DeleteOperation(
                    key: key(), condition: condition(), recursive: random.chance(percent: 50),
                    batch: random.chance(percent: 50) ? 0 : UInt32(1 + random.below(20_000))))
        case 4:
            .changeSettings(
                (0..<Int(random.below(5))).map { _ in
                    SettingValue(Setting.allCases[Int(random.below(UInt64(Setting.allCases.count)))], number())
                })
        case 5:
            .changeMembers(
                ChangeMembersOperation(
                    add: (0..<Int(random.below(4))).map { _ in
                        MemberAddition(id: huge(), name: text(), peerAddress: text())
                    }, remove: (0..<Int(random.below(4))).map { _ in huge() }))
        case 6: .cancelMemberChange
        case 7:
            .memberInfo(
                MemberInfoOperation(
                    member: huge(),
                    info: MemberInfo(
                        boot: number(), peerAddress: text(), clientURL: text(),
                        featureLevel: UInt16(truncatingIfNeeded: random.next()), build: text())))
        default: .raiseFeatureLevel(UInt16(truncatingIfNeeded: random.next()))
        }
    }

    private mutating func lease() -> LeaseID { LeaseID(number() | 1) }

    private mutating func owner() -> NodeOwner {
        switch random.below(4) {
        case 0: .unspecified
        case 1: .permanent
        case 2: lifetime().map(NodeOwner.lifetime) ?? .permanent
        default: .lease(lease())
        }
    }

    private mutating func lifetime() -> NodeLifetime? {
        NodeLifetime(random.chance(percent: 50) ? .container : .ttl, milliseconds: number())
    }

    mutating func zooKeeperOperation() -> ZooKeeperOperation {
        let digest = bytes(ZNodeLimits.passwordDigestBytes...ZNodeLimits.passwordDigestBytes)
        let attachment = SessionAttachment(session: lease(), number: number())
        switch random.below(8) {
        case 0: return .openSession(ttlMilliseconds: number(), passwordDigest: digest)
        case 1: return .resumeSession(lease(), passwordDigest: digest)
        case 2: return .closeSession(attachment)
        case 3, 4:
            return .importNodes((0..<random.below(3)).map { _ in importedNode() }, overwrites: random.below(2) == 0)
        default:
            let identities = (0..<random.below(3)).map { _ in
                ACLIdentity(ACLIdentity.Scheme.allCases[Int(random.below(5))], bytes(0...12))
            }
            let requests = (0..<random.below(4)).map { _ in (0..<random.below(3)).map { _ in znodeStep() } }
            return .write(SessionWrite(attachment: attachment, identities: identities, requests: requests))
        }
    }

    mutating func znodeStep() -> ZNodeStep {
        switch random.below(7) {
        case 0:
            .create(
                ZNodeCreation(
                    key: key(), value: value(), acl: acl(), isSequential: random.chance(percent: 50),
                    isEphemeral: random.chance(percent: 50), lifetime: lifetime()))
        case 1: .delete(key(), version: version())
        case 2: .setValue(key(), value(), version: version())
        case 3: .setACL(key(), acl(), version: version())
        case 4: .check(key(), version: version())
        case 5: .fail(random.chance(percent: 50) ? .badArguments : .invalidACL)
        default: .failToCreate(parent: key())
        }
    }

    private mutating func undoStep() -> UndoStep {
        let node = importedNode()
        var contents = KeyContents(value: node.value)
        contents.flags = number()
        contents.lifetime = node.lifetime
        contents.acl = random.chance(percent: 50) ? node.acl : nil
        let action: UndoStep.Action = [.put(contents), .delete, .advance][Int(random.below(3))]
        return UndoStep(node.key, action, at: Revision(number()), nextSequence: node.nextSequence)
    }

    private mutating func importedNode() -> ImportedNode {
        var node = ImportedNode(key: key(), value: value())
        (node.acl, node.lifetime, node.createdAt, node.modifiedAt) = (acl(), lifetime(), number(), number())
        (node.version, node.aclVersion, node.nextSequence) = (version(), version(), number() >> 32)
        return node
    }

    private mutating func acl() -> ACL {
        let entries = (0..<random.below(3)).map { _ in
            ACL.Entry(.init(rawValue: UInt32(random.below(64))), ACLIdentity(.sasl, bytes(0...12)))
        }
        return ACL(entries) ?? .open
    }

    private mutating func version() -> Int32 { Int32(truncatingIfNeeded: number()) &- 1 }

    private mutating func leaseOperation() -> LeaseOperation {
        switch random.below(6) {
        case 5: .prolong((0..<Int(random.below(5))).map { _ in lease() })
        case 0: .grant(ttlMilliseconds: number())
        case 2: .grant(ttlMilliseconds: number(), process: [UInt8](repeating: 7, count: 1 + Int(random.below(1024))))
        case 3: .evict(lease(), ttlMilliseconds: number())
        case 1: .revoke(lease())
        default: .expire((0..<Int(random.below(5))).map { _ in lease() })
        }
    }

    private mutating func lockOperation() -> LockOperation {
        switch random.below(4) {
        case 3: .schedule(scheduleOperation())
        case 0: .acquire(LockClaimRequest(lock: key(), lease: lease(), value: value(), waitMilliseconds: number()))
        case 1: .release(key(), lease(), token: random.chance(percent: 50) ? nil : Revision(number()))
        default:
            .expireWaits(
                (0..<Int(random.below(4))).map { _ in LockWait(lock: key(), lease: lease(), deadline: number()) })
        }
    }

    private mutating func scheduleOperation() -> ScheduleOperation {
        let lock = Key(bytes(0...40))
        let length = random.chance(percent: 30) ? Schedule.Length.calendarMonth : .fixed(milliseconds: 5000)
        guard let schedule = Schedule(length, offset: Int64(random.below(12_000)) - 6000) else { return .forget(lock) }
        let (flag, hasOption) = (random.chance(percent: 50), random.chance(percent: 50))
        guard random.chance(percent: 50) else {
            let finish = RunFinish(
                lock: lock, lease: lease(), token: Revision(number()), hasSucceeded: flag, exitCode: hasOption ? 7 : nil
            )
            return .finish(finish)
        }
        let time = Int64(random.below(1 << 48))
        guard random.chance(percent: 50) else {
            let calendar = JobCalendar(cron: "0 7 * * *", zone: "Asia/Tokyo", late: hasOption ? 60_000 : nil)
            var start = OccurrenceStart(
                lock: lock, lease: lease(), timetable: flag ? .periods(schedule) : .calendar(calendar), retries: flag,
                callerTime: hasOption ? time / 2 : nil)
            start.named = flag ? time / 3 : nil
            start.after = hasOption ? nil : time / 4
            start.excerpt = CalendarExcerpt(
                time: time / 5,
                occurrences: (0..<Int64(random.below(17))).map { DueTime(name: $0, time: time / 6 + $0) },
                backlog: hasOption ? CalendarExcerpt.Backlog(since: -1, count: random.below(1000)) : nil)
            start.leaderTime = time
            return .startOccurrence(start)
        }
        return .start(
            RunStart(
                lock: lock, lease: lease(), schedule: schedule, retries: flag, callerTime: hasOption ? time / 2 : nil,
                leaderTime: time))
    }

    private mutating func serviceOperation() -> ServiceOperation {
        let instance = ServiceInstanceKey(service: bytes(0...9), id: bytes(0...9))
        let owner = random.chance(percent: 50) ? lease() : nil
        switch random.below(6) {
        case 0: return .register(instance, lease(), document: bytes(0...40))
        case 1: return .setDraining(instance, owner, random.chance(percent: 50))
        case 2: return .deregister(instance, owner)
        case 3:
            let registration = InstanceRegistration(
                lease: owner, document: bytes(0...40), checks: (0..<random.below(4)).map { _ in check() },
                removeAfterMilliseconds: random.chance(percent: 50) ? number() : nil)
            return .registerWithHealth(instance, registration)
        case 4: return .report(instance, CheckReport(check: word(), status: status(), reason: word(), lease: owner))
        default:
            let result = HealthChange.Kind.status(
                check: word(), definedAt: Revision(number()), status(), reason: word())
            return .changeHealth(
                [result, .endGrace, .remove].dropLast(Int(random.below(4))).map { .init(instance, $0) })
        }
    }

    private mutating func word() -> String { String(decoding: bytes(0...9), as: UTF8.self) }

    private mutating func status() -> CheckStatus { CheckStatus.allCases[Int(random.below(4))] }

    private mutating func check() -> CheckDefinition {
        let headers = (0..<random.below(3)).map { _ in Probe.Header(name: word(), value: word()) }
        let kinds: [Probe.Kind] = [
            .tcp,
            .http(
                method: ["GET", "HEAD", "PUT"][Int(random.below(3))], target: word(), headers: headers,
                body: random.chance(percent: 70) ? "" : word()), .grpc(service: word()),
        ]
        let securities = [nil, Probe.TLS(), Probe.TLS(serverName: word(), verifies: random.chance(percent: 50))]
        let probe = Probe(
            kind: kinds[Int(random.below(3))], host: word(), port: UInt16(truncatingIfNeeded: number()),
            tls: securities[Int(random.below(3))], timeoutMilliseconds: number())
        let schedule = ProbeSchedule(
            intervalMilliseconds: number(), fall: Int(random.below(256)), rise: Int(random.below(256)),
            warn: random.chance(percent: 70) ? nil : Int(random.below(256)))
        let source: CheckDefinition.Source =
            random.chance(percent: 70)
            ? .probed(probe, schedule) : .reported(ttlMilliseconds: random.chance(percent: 50) ? number() : nil)
        return CheckDefinition(name: word(), source: source, initialStatus: status())
    }

    private mutating func retry() -> IdempotencyToken {
        switch random.below(3) {
        case 0: .none
        case 1: .client(ClientRequestID(client: huge(), sequence: number(), done: number()))
        default: .key(bytes(1...ModelLimits.idempotencyKeyBytesMax))
        }
    }

    private mutating func condition() -> WriteCondition {
        switch random.below(4) {
        case 0: .none
        case 1: .exists
        case 2: .absent
        default: .modifiedAt((0..<Int(random.below(4))).map { _ in Revision(number()) })
        }
    }

    private mutating func key() -> Key {
        Key(bytes(0...30))
    }

    private mutating func value() -> [UInt8]? {
        random.chance(percent: 20) ? nil : bytes(0...60)
    }

    private mutating func bytes(_ lengths: ClosedRange<Int>) -> [UInt8] {
        let count = lengths.lowerBound + Int(random.below(UInt64(lengths.count)))
        return (0..<count).map { _ in UInt8(random.below(256)) }
    }

    /// Returns a number with a random bit width, so small values are as common as large ones.
    private mutating func number() -> UInt64 {
        random.next() >> random.below(64)
    }

    private mutating func text() -> String {
        String(decoding: bytes(0...12).map { $0 & 0x7F }, as: UTF8.self)
    }

    private mutating func huge() -> UInt128 {
        UInt128(random.next()) << 64 | UInt128(random.next())
    }
}

func encoded(_ operation: Operation) -> [UInt8] {
    var writer = ByteWriter()
    operation.encode(into: &writer)
    return writer.bytes
}

func encoded(_ command: Command) -> [UInt8] {
    var writer = ByteWriter()
    command.encode(into: &writer)
    return writer.bytes
}

func encoded(_ commands: [Command]) -> [UInt8] {
    var batch = CommandBatch()
    for command in commands { batch.append(command) }
    return batch.payload()
}

func decodedOperation(_ bytes: [UInt8]) throws(ByteError) -> Operation {
    var reader = ByteReader(bytes)
    let operation = try Operation(decoding: &reader)
    try reader.finish()
    return operation
}

func decodedCommand(_ bytes: [UInt8]) throws(ByteError) -> Command {
    var reader = ByteReader(bytes)
    let command = try Command(decoding: &reader)
    try reader.finish()
    return command
}

/// Parses hexadecimal digits into bytes, ignoring spaces and newlines.
func hexadecimal(_ text: String) -> [UInt8] {
    let digits = text.utf8.filter { $0 != UInt8(ascii: " ") && $0 != UInt8(ascii: "\n") }
    precondition(digits.count.isMultiple(of: 2), "an odd number of hexadecimal digits")
    return stride(from: 0, to: digits.count, by: 2).map { digit(digits[$0]) << 4 | digit(digits[$0 + 1]) }
}

func hexadecimal(_ bytes: [UInt8]) -> String {
    bytes.map { ($0 < 16 ? "0" : "") + String($0, radix: 16) }.joined()
}

private func digit(_ byte: UInt8) -> UInt8 {
    switch byte {
    case UInt8(ascii: "0")...UInt8(ascii: "9"): byte - UInt8(ascii: "0")
    case UInt8(ascii: "a")...UInt8(ascii: "f"): byte - UInt8(ascii: "a") + 10
    default: preconditionFailure("not a hexadecimal digit")
    }
}

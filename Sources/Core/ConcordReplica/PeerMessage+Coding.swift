package import ConcordBytes
import ConcordModel
import ConcordRaft

// Wire encoding of peer messages. See docs/formats.md for the byte layout.

extension PeerMessage {
    private enum Tag {
        static let raft: UInt8 = 1
        static let forward: UInt8 = 2
        static let forwardRefused: UInt8 = 3
        static let announce: UInt8 = 4
        static let formed: UInt8 = 5
        static let positionsRequest: UInt8 = 6
        static let positionsResponse: UInt8 = 7
        static let snapshotChunk: UInt8 = 8
        static let snapshotStatus: UInt8 = 9
        static let transferRequest: UInt8 = 10
        static let transferResponse: UInt8 = 11
        static let removed: UInt8 = 12
        static let membershipRequest: UInt8 = 13
        static let diskSpace: UInt8 = 19
        static let forwardRefusedForSpace: UInt8 = 20
        static let stateReport: UInt8 = 17
        static let snapshotRequest: UInt8 = 18
        static let keepAliveRequest: UInt8 = 21
        static let keepAliveResponse: UInt8 = 22
        static let memberMet: UInt8 = 23
        static let probeRequests: UInt8 = 24
        static let probeReports: UInt8 = 25
        static let recollection: UInt8 = 26
        static let vitals: UInt8 = 27
        static let health: UInt8 = 28
        static let candidacy: UInt8 = 29
        static let candidacyEcho: UInt8 = 30
    }

    private var tag: UInt8 {
        switch self {
        case .raft: Tag.raft
        case .forward: Tag.forward
        case .forwardRefused: Tag.forwardRefused
        case .announce: Tag.announce
        case .formed: Tag.formed
        case .positionsRequest: Tag.positionsRequest
        case .positionsResponse: Tag.positionsResponse
        case .snapshotChunk: Tag.snapshotChunk
        case .snapshotStatus: Tag.snapshotStatus
        case .transferRequest: Tag.transferRequest
        case .transferResponse: Tag.transferResponse
        case .removed: Tag.removed
        case .membershipRequest: Tag.membershipRequest
        case .diskSpace: Tag.diskSpace
        case .forwardRefusedForSpace: Tag.forwardRefusedForSpace
        case .stateReport: Tag.stateReport
        case .snapshotRequest: Tag.snapshotRequest
        case .keepAliveRequest: Tag.keepAliveRequest
        case .keepAliveResponse: Tag.keepAliveResponse
        case .memberMet: Tag.memberMet
        case .probeRequests: Tag.probeRequests
        case .probeReports: Tag.probeReports
        case .recollection: Tag.recollection
        case .vitals: Tag.vitals
        case .health: Tag.health
        case .candidacy: Tag.candidacy
        case .candidacyEcho: Tag.candidacyEcho
        }
    }

    package func encode(into writer: inout ByteWriter) {
        writer.write(tag)
        switch self {
        case .raft(let message):
            message.encode(into: &writer)
        case .forward(let command):
            writer.writeRaw(command.bytes)
        case .forwardRefused(let boot, let sequence, let overloaded):
            writer.write(boot)
            writer.write(sequence)
            writer.write(overloaded)
        case .announce(let cluster):
            writer.write(cluster.rawValue)
        case .formed(let cluster, let configuration):
            writer.write(cluster.rawValue)
            configuration.encode(into: &writer)
        case .positionsRequest(let id):
            writer.write(id)
        case .positionsResponse(let id, let positions):
            writer.write(id)
            writer.write(UInt32(positions.count))
            for position in positions { position.encode(into: &writer) }
        case .snapshotChunk(let chunk):
            chunk.encode(into: &writer)
        case .snapshotStatus(let status):
            status.encode(into: &writer)
        case .transferRequest(let id, let target):
            writer.write(id)
            writer.write(target != nil)
            if let target { writer.writeString(target) }
        case .transferResponse(let id, let answer):
            writer.write(id)
            answer.encode(into: &writer)
        case .removed(let index):
            writer.write(index.rawValue)
        case .membershipRequest: break
        case .diskSpace(let isFull):
            writer.write(isFull)
        case .forwardRefusedForSpace(let boot, let sequence):
            writer.write(boot)
            writer.write(sequence)
        case .stateReport(let report):
            report.encode(into: &writer)
        case .snapshotRequest(let index):
            writer.write(index.rawValue)
        case .keepAliveRequest(let id, let keepAlive):
            keepAlive.encode(id: id, into: &writer)
        case .keepAliveResponse(let id, let renewals, let revision, let epoch):
            LeaseRenewal.encode(renewals, id: id, into: &writer)
            writer.write(revision.rawValue)
            writer.write(epoch.rawValue)
        case .memberMet(let reported):
            reported.encode(into: &writer)
        case .probeRequests(let requests):
            ProbeRequest.encode(requests, into: &writer)
        case .probeReports(let reports):
            ProbeReport.encode(reports, into: &writer)
        case .recollection(let recollection):
            recollection.encode(into: &writer)
        case .vitals(let vitals):
            vitals.encode(into: &writer)
        case .health(let report):
            report.encode(into: &writer)
        case .candidacy(let candidacy, let sentAt):
            candidacy.encode(into: &writer)
            writer.write(sentAt)
        case .candidacyEcho(let sentAt):
            writer.write(sentAt)
        }
    }

    /// Decodes one message and rejects trailing bytes.
    package init(decoding reader: inout ByteReader) throws(ByteError) {
        switch try reader.readUInt8() {
        case Tag.raft: self = .raft(try Message(decoding: &reader))
        case Tag.forward: self = .forward(try EncodedCommand(decoding: &reader))
        case Tag.forwardRefused:
            self = .forwardRefused(
                boot: try reader.readUInt64(), sequence: try reader.readUInt64(), overloaded: try reader.readBool())
        case Tag.announce: self = .announce(ClusterID(try reader.readUInt128()))
        case Tag.formed:
            self = .formed(ClusterID(try reader.readUInt128()), try Configuration(decoding: &reader))
        case Tag.positionsRequest: self = .positionsRequest(id: try reader.readUInt64())
        case Tag.positionsResponse:
            let id = try reader.readUInt64()
            let count = try reader.readCount(limit: RaftLimits.membersMax, bytesEach: MemberPosition.encodedBytes)
            var positions: [MemberPosition] = []
            for _ in 0..<count { positions.append(try MemberPosition(decoding: &reader)) }
            self = .positionsResponse(id: id, positions)
        case Tag.snapshotChunk: self = .snapshotChunk(try SnapshotChunk(decoding: &reader))
        case Tag.snapshotStatus: self = .snapshotStatus(try SnapshotStatus(decoding: &reader))
        case Tag.transferRequest:
            self = .transferRequest(
                id: try reader.readUInt64(),
                target: try reader.readBool() ? try reader.readString(limit: RaftLimits.memberTextBytesMax) : nil)
        case Tag.transferResponse:
            self = .transferResponse(id: try reader.readUInt64(), try TransferAnswer(decoding: &reader))
        case Tag.removed: self = .removed(LogIndex(try reader.readUInt64()))
        case Tag.membershipRequest: self = .membershipRequest
        case Tag.diskSpace: self = .diskSpace(isFull: try reader.readBool())
        case Tag.forwardRefusedForSpace:
            self = .forwardRefusedForSpace(boot: try reader.readUInt64(), sequence: try reader.readUInt64())
        case Tag.stateReport: self = .stateReport(try StateReport(decoding: &reader))
        case Tag.snapshotRequest: self = .snapshotRequest(from: LogIndex(try reader.readUInt64()))
        case Tag.keepAliveRequest:
            self = .keepAliveRequest(id: try reader.readUInt64(), try KeepAlive(decoding: &reader))
        case Tag.keepAliveResponse:
            self = .keepAliveResponse(
                id: try reader.readUInt64(), try LeaseRenewal.decodeList(&reader), Revision(try reader.readUInt64()),
                Epoch(try reader.readUInt64()))
        case Tag.memberMet: self = .memberMet(try MemberInfoOperation(decoding: &reader))
        case Tag.probeRequests: self = .probeRequests(try ProbeRequest.decodeList(&reader))
        case Tag.probeReports: self = .probeReports(try ProbeReport.decodeList(&reader))
        case Tag.recollection: self = .recollection(try Recollection(decoding: &reader))
        case Tag.vitals: self = .vitals(try Vitals(decoding: &reader))
        case Tag.health: self = .health(try HealthReport(decoding: &reader))
        case Tag.candidacy: self = .candidacy(try Candidacy(decoding: &reader), sentAt: try reader.readUInt64())
        case Tag.candidacyEcho: self = .candidacyEcho(sentAt: try reader.readUInt64())
        default: throw .invalid
        }
        try reader.finish()
    }
}

extension TransferAnswer {
    fileprivate func encode(into writer: inout ByteWriter) {
        switch self {
        case .underWay(let member):
            writer.write(UInt8(1))
            writer.write(member.rawValue)
        case .leads(let term):
            writer.write(UInt8(2))
            writer.write(term.rawValue)
        case .refused(let refusal):
            writer.write(UInt8(3))
            writer.write(refusal.rawValue)
        }
    }

    fileprivate init(decoding reader: inout ByteReader) throws(ByteError) {
        switch try reader.readUInt8() {
        case 1: self = .underWay(MemberID(try reader.readUInt128()))
        case 2: self = .leads(Term(try reader.readUInt64()))
        case 3:
            guard let refusal = TransferRefusal(rawValue: try reader.readUInt8()) else { throw .invalid }
            self = .refused(refusal)
        default: throw .invalid
        }
    }
}

extension MemberPosition {
    fileprivate static let encodedBytes = 16 + 8 + 8 + 8

    fileprivate func encode(into writer: inout ByteWriter) {
        writer.write(id.rawValue)
        writer.write(matchIndex.rawValue)
        writer.write(lag)
        writer.write(silentMilliseconds)
    }

    fileprivate init(decoding reader: inout ByteReader) throws(ByteError) {
        self.init(
            id: MemberID(try reader.readUInt128()), matchIndex: LogIndex(try reader.readUInt64()),
            lag: try reader.readUInt64(), silentMilliseconds: try reader.readUInt64())
    }
}

package import ConcordBytes

extension Message {
    /// The version of the wire encoding. Members reject other versions, so changing it requires a new cluster feature
    /// level.
    private static let version: UInt8 = 1

    private enum Kind: UInt8 {
        case preVoteRequest = 1
        case preVoteResponse = 2
        case voteRequest = 3
        case voteResponse = 4
        case append = 5
        case appendResponse = 6
        case heartbeat = 7
        case heartbeatResponse = 8
        case barrierRequest = 9
        case barrierResponse = 10
        case leaderResigned = 11
        case newerTerm = 12
        case lastEntryRequest = 15
        case lastEntryResponse = 16
        case timeoutNow = 13
    }

    private var kind: Kind {
        switch body {
        case .preVoteRequest: .preVoteRequest
        case .preVoteResponse: .preVoteResponse
        case .voteRequest: .voteRequest
        case .voteResponse: .voteResponse
        case .append: .append
        case .appendResponse: .appendResponse
        case .heartbeat: .heartbeat
        case .heartbeatResponse: .heartbeatResponse
        case .barrierRequest: .barrierRequest
        case .barrierResponse: .barrierResponse
        case .leaderResigned: .leaderResigned
        case .newerTerm: .newerTerm
        case .lastEntryRequest: .lastEntryRequest
        case .lastEntryResponse: .lastEntryResponse
        case .timeoutNow: .timeoutNow
        }
    }

    package func encode(into writer: inout ByteWriter) {
        writer.write(atMost: 42) {
            $0.write(Message.version)
            $0.write(kind.rawValue)
            $0.write(from.rawValue)
            $0.write(to.rawValue)
            $0.write(term.rawValue)
        }
        switch body {
        case .preVoteRequest(let request):
            request.encode(into: &writer)
        case .voteRequest(let request):
            request.encode(into: &writer)
            writer.write(request.isByTransfer)
        case .preVoteResponse(let response), .voteResponse(let response):
            writer.write(response.requestedTerm.rawValue)
            writer.write(response.granted)
        case .append(let request):
            request.encode(into: &writer)
        case .appendResponse(let response):
            response.encode(into: &writer)
        case .heartbeat(let heartbeat):
            writer.write(heartbeat.round)
            writer.write(heartbeat.clusterClock)
        case .heartbeatResponse(let response):
            writer.write(response.round)
        case .barrierRequest(let request):
            writer.write(request.id)
        case .barrierResponse(let response):
            writer.write(response.id)
            writer.write(response.index != nil)
            if let index = response.index { writer.write(index.rawValue) }
        case .lastEntryResponse(let answer):
            answer.encode(into: &writer)
        case .timeoutNow(let order):
            writer.write(order.lastIndex.rawValue)
        case .leaderResigned, .lastEntryRequest, .newerTerm:
            break
        }
    }

    /// Decodes one message. Throws if it violates the protocol, for example with gaps between entries, decreasing terms
    /// or clocks, or numbers large enough to overflow a sum.
    package init(decoding reader: inout ByteReader) throws(ByteError) {
        guard try reader.readUInt8() == Message.version else { throw .invalid }
        guard let kind = Kind(rawValue: try reader.readUInt8()) else { throw .invalid }
        let from = MemberID(try reader.readInteger())
        let to = MemberID(try reader.readInteger())
        let term = Term(try reader.readInteger())
        let body = try Message.body(of: kind, decoding: &reader)
        self.init(from: from, to: to, term: term, body: body)
        guard isWellFormed else { throw .invalid }
    }

    private static func body(of kind: Kind, decoding reader: inout ByteReader) throws(ByteError) -> Body {
        switch kind {
        case .preVoteRequest: .preVoteRequest(try VoteRequest(decoding: &reader))
        case .preVoteResponse: .preVoteResponse(try VoteResponse(decoding: &reader))
        case .voteRequest:
            .voteRequest(
                VoteRequest(
                    lastIndex: LogIndex(try reader.readUInt64()), lastTerm: Term(try reader.readUInt64()),
                    isByTransfer: try reader.readBool()))
        case .voteResponse: .voteResponse(try VoteResponse(decoding: &reader))
        case .append: .append(try AppendRequest(decoding: &reader))
        case .appendResponse: .appendResponse(try AppendResponse(decoding: &reader))
        case .heartbeat:
            .heartbeat(Heartbeat(round: try reader.readUInt64(), clusterClock: try reader.readUInt64()))
        case .heartbeatResponse: .heartbeatResponse(HeartbeatResponse(round: try reader.readUInt64()))
        case .barrierRequest: .barrierRequest(BarrierRequest(id: try reader.readUInt64()))
        case .barrierResponse:
            .barrierResponse(
                BarrierResponse(
                    id: try reader.readUInt64(),
                    index: try reader.readBool() ? LogIndex(try reader.readUInt64()) : nil))
        case .leaderResigned: .leaderResigned
        case .newerTerm: .newerTerm
        case .lastEntryRequest: .lastEntryRequest
        case .lastEntryResponse: .lastEntryResponse(try LastEntryResponse(decoding: &reader))
        case .timeoutNow: .timeoutNow(TimeoutNow(lastIndex: LogIndex(try reader.readUInt64())))
        }
    }
}

extension Message.LastEntryResponse {
    fileprivate func encode(into writer: inout ByteWriter) {
        writer.write(last.term.rawValue)
        writer.write(last.index.rawValue)
        writer.write(hasPossibleLogLoss)
        writer.write(configuration)
    }

    fileprivate init(decoding reader: inout ByteReader) throws(ByteError) {
        self.init(
            last: LastEntry(term: Term(try reader.readUInt64()), index: LogIndex(try reader.readUInt64())),
            hasPossibleLogLoss: try reader.readBool(), configuration: try reader.readUInt128())
    }
}

extension Message.VoteRequest {
    /// Encodes the fields shared by pre-vote and vote requests.
    fileprivate func encode(into writer: inout ByteWriter) {
        writer.write(lastIndex.rawValue)
        writer.write(lastTerm.rawValue)
    }

    fileprivate init(decoding reader: inout ByteReader) throws(ByteError) {
        self.init(lastIndex: LogIndex(try reader.readUInt64()), lastTerm: Term(try reader.readUInt64()))
    }
}

extension Message.VoteResponse {
    fileprivate init(decoding reader: inout ByteReader) throws(ByteError) {
        self.init(requestedTerm: Term(try reader.readUInt64()), granted: try reader.readBool())
    }
}

extension Message.AppendRequest {
    fileprivate func encode(into writer: inout ByteWriter) {
        writer.write(atMost: 44) {
            $0.write(previousIndex.rawValue)
            $0.write(previousTerm.rawValue)
            $0.write(commit.rawValue)
            $0.write(round)
            $0.write(clusterClock)
            $0.write(UInt32(entries.count))
        }
        for entry in entries { entry.encode(into: &writer) }
    }

    fileprivate init(decoding reader: inout ByteReader) throws(ByteError) {
        self.init(
            previousIndex: LogIndex(try reader.readInteger()), previousTerm: Term(try reader.readInteger()),
            commit: LogIndex(try reader.readInteger()), round: try reader.readInteger(),
            clusterClock: try reader.readInteger(), entries: [])
        let count = try reader.readCount(limit: RaftLimits.appendEntriesMax, bytesEach: Entry.overheadBytes)
        if count > 0 { entries.reserveCapacity(count) }
        var payloadBytes = 0
        for _ in 0..<count {
            let entry = try Entry(decoding: &reader)
            payloadBytes += entry.payload.count
            guard payloadBytes <= RaftLimits.appendBytesMax || count == 1 else { throw .tooLong }
            entries.append(entry)
        }
    }
}

extension Message.AppendResponse {
    fileprivate func encode(into writer: inout ByteWriter) {
        writer.write(round)
        switch result {
        case .matched(let index):
            writer.write(true)
            writer.write(index.rawValue)
        case .conflict(let previousIndex, let hintIndex, let hintTerm):
            writer.write(false)
            writer.write(previousIndex.rawValue)
            writer.write(hintIndex.rawValue)
            writer.write(hintTerm.rawValue)
        }
    }

    fileprivate init(decoding reader: inout ByteReader) throws(ByteError) {
        let round = try reader.readUInt64()
        let isMatched = try reader.readBool()
        let index = LogIndex(try reader.readUInt64())
        guard !isMatched else {
            self.init(result: .matched(index), round: round)
            return
        }
        let hintIndex = LogIndex(try reader.readUInt64())
        let hintTerm = Term(try reader.readUInt64())
        self.init(
            result: .conflict(previousIndex: index, hintIndex: hintIndex, hintTerm: hintTerm), round: round)
    }
}

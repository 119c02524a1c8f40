internal import ConcordGateway
internal import ConcordHTTP2
internal import ConcordModel
internal import ConcordState

// The requests of the Watch service. `EtcdWatchHub` sends the events.

private enum WatchCommand {
    case create(EtcdWatch.Options, id: Int64, start: Int64)
    case cancel(Int64)
    case progress

    /// Returns `nil` for a request of a later release, which etcd ignores too.
    init?(_ message: [UInt8]) throws(GRPCStatus) {
        guard let (number, reader) = try ProtoReader(message).lastField(of: .watchRequest) else { return nil }
        guard number == 1 else {
            self = number == 2 ? .cancel(try ProtoFields(reader, as: .watchCancellation).signed(1)) : .progress
            return
        }
        let fields = try ProtoFields(reader, as: .watchCreation)
        var options = EtcdWatch.Options(
            EtcdRange(fields.bytes(1).isEmpty ? [0] : fields.bytes(1), end: fields.bytes(2)))
        (options.notifiesProgress, options.wantsPrevious) = (fields.bool(4), fields.bool(6))
        options.allowsFragments = fields.bool(8)
        var rest = reader
        while let field = try rest.next(of: (varints: 1 << 5, lengths: 1 << 5)) {
            var packed = rest.inner(field)
            if field.content == nil { options.filter(field.varint) }
            while !packed.isAtEnd { options.filter(try packed.varint()) }
        }
        self = .create(options, id: fields.signed(7), start: fields.signed(3))
    }
}

extension EtcdCall {
    /// The read barrier makes a watch from now miss what its client has written through another member.
    func watch(_ messages: [[UInt8]]) throws(GRPCStatus) {
        var commands: [WatchCommand] = []
        for message in messages { if let command = try WatchCommand(message) { commands.append(command) } }
        afterBarrier(isOptional: true) { [self] state in
            let isDenied = commands.contains { command in
                guard case .create(let options, _, _) = command else { return false }
                return denial(of: .reading(options.range), in: state) != nil
            }
            // Clients never retry a refused watch, and a member that lags may not know their token yet.
            if isDenied { afterBarrier { [self] in carryOut(commands, $0) } } else { carryOut(commands, state) }
        }
    }

    private func carryOut(_ commands: [WatchCommand], _ state: StateMachine) {
        let stream = frontEnd.watches.stream(of: self)
        for command in commands {
            switch command {
            case .create(let options, let id, let start): create(options, id: id, start: start, on: stream, state)
            case .cancel(let id): frontEnd.watches.cancel(id, on: stream, at: state.etcdRevision)
            case .progress: frontEnd.watches.requestProgress(on: stream, at: state.etcdRevision)
            }
        }
        resume()
    }

    private func create(
        _ options: EtcdWatch.Options, id: Int64, start: Int64, on stream: CallWatches, _ state: StateMachine
    ) {
        let reason = refusal(of: options, id: id, on: stream, state)
        let id = reason != nil ? -1 : id == 0 ? stream.takeFreeID() : id
        var answer = response(at: state.etcdRevision)
        answer.add(2, signed: id)
        answer.add(3, true)
        answer.add(4, reason != nil)
        answer.add(6, text: reason ?? "")
        send(answer)
        guard reason == nil else { return }
        let watch = EtcdWatch(
            id: id, options, from: start == 0 ? state.etcdRevision + 1 : UInt64(max(start, 1)), on: stream)
        frontEnd.watches.add(watch, isCompacted: start != 0 && start < state.etcdFloor, state)
    }

    private func refusal(of options: EtcdWatch.Options, id: Int64, on stream: CallWatches, _ state: StateMachine)
        -> String?
    {
        if let denial = denial(of: .reading(options.range), in: state) {
            audit(denial: denial, of: options.range.key)
            return denial.goText
        }
        guard Key(options.range.lower) < Key(options.range.upper) else { return "mvcc: watcher range is empty" }
        guard id == 0 || stream.watches[id] == nil else {
            return "mvcc: duplicate watch ID provided on the WatchStream"
        }
        guard max(options.range.key.count, options.range.end.count) <= EtcdLimits.keyBytesMax + 1 else {
            return "concord: a key has at most \(EtcdLimits.keyBytesMax) bytes"
        }
        return frontEnd.watches.hasRoom(for: options, on: stream) ? nil : "concord: this member has too many watches"
    }
}

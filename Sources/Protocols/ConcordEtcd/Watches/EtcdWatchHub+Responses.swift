internal import ConcordGateway
internal import ConcordHTTP2
internal import ConcordModel
internal import ConcordReplica
internal import ConcordState

// What a watch stream is sent, besides the answers to creations.

extension EtcdWatchHub {
    // MARK: Events

    /// Sends what a watch has collected, which is everything up to `revision`.
    /// - Parameter encoded: those events, if they have been encoded for another watch too.
    func send(to watch: EtcdWatch, through revision: UInt64, encoded: [UInt8]? = nil, _ state: StateMachine) {
        let (events, bytes) = (watch.pending, watch.pendingBytes)
        (watch.pending, watch.pendingBytes) = ([], 0)
        watch.next = max(watch.next, revision + 1)
        guard let first = events.first, let call = watch.stream.call else { return }
        if let trigger = watch.trigger {
            forget(watch)
            return trigger(first.current.modified)
        }
        guard bytes < call.connection?.responseBytesMax ?? 0 || watch.options.allowsFragments else {
            return cancel(
                watch, reason: "concord: the events of a revision are too large; allow fragments", at: revision)
        }
        guard isAllowed(watch, of: call, state) else { return }
        watch.isQuiet = false
        eventsCount += UInt64(events.count)
        var rest = events[...]
        let fragmentBytes = Int(state.setting(.etcdRequestBytesMax))
        while !rest.isEmpty {
            let part = watch.options.allowsFragments ? rest.prefix(bytes: fragmentBytes) : rest
            rest = rest.dropFirst(part.count)
            var response = call.response(at: revision)
            response.add(2, signed: watch.id)
            response.add(7, !rest.isEmpty)
            if let encoded, part.count == events.count {
                response.add(encoded: encoded)
            } else {
                response.add(events: part)
            }
            call.send(response)
        }
    }

    /// A right is checked again whenever the tokens have changed, and once a second because they expire.
    private func isAllowed(_ watch: EtcdWatch, of call: EtcdCall, _ state: StateMachine) -> Bool {
        guard state.isAccessEnabled else { return true }
        let current = (state.accessVersion, gateway.now / 1000)
        guard watch.checkedAccess != current else { return true }
        watch.checkedAccess = current
        guard let denial = call.denial(of: .reading(watch.options.range), in: state) else { return true }
        // The Go client shows the error of a stream, but not why one watch was canceled.
        guard denial != .invalidToken else {
            call.end(denial)
            return false
        }
        call.audit(denial: denial, of: watch.options.range.key)
        cancel(watch, reason: denial.goText, at: state.etcdRevision)
        return false
    }

    // MARK: Ends

    /// The id stays taken until the client cancels the watch, as in etcd.
    func reportCompaction(to watch: EtcdWatch, _ state: StateMachine) {
        if let trigger = watch.trigger {
            forget(watch)
            return trigger(nil)
        }
        end(watch)
        guard let call = watch.stream.call else { return }
        var response = Response(call.frontEnd.header(at: 0))
        response.add(2, signed: watch.id)
        response.add(4, true)
        response.add(5, signed: state.etcdFloor)
        call.send(response)
    }

    func cancel(_ id: Int64, on stream: CallWatches, at revision: UInt64) {
        if let watch = stream.watches[id] { cancel(watch, reason: "", at: revision) }
    }

    private func cancel(_ watch: EtcdWatch, reason: String, at revision: UInt64) {
        forget(watch)
        guard let call = watch.stream.call else { return }
        var response = call.response(at: revision)
        response.add(2, signed: watch.id)
        response.add(4, true)
        response.add(6, text: reason)
        call.send(response)
    }

    // MARK: Progress

    func requestProgress(on stream: CallWatches, at revision: UInt64) {
        if stream.wantedProgress == nil { askingProgress.append(stream) }
        stream.wantedProgress = revision
        isProgressDue = true
    }

    /// Clients resume after the revision in the answer, so every watch of the stream must have been sent all up to it,
    /// and none may start later than that.
    func answerProgressRequests() {
        isProgressDue = false
        askingProgress.removeAll { stream in
            guard let call = stream.call, let wanted = stream.wantedProgress else { return true }
            stream.early.removeAll { $0.stage == .ended || $0.next <= scanned + 1 }
            guard scanned >= wanted, stream.behindCount == 0, stream.early.isEmpty else { return false }
            stream.wantedProgress = nil
            sendProgress(id: -1, to: call)
            return true
        }
    }

    /// Tells the quiet watches that have asked for it how far they are, once in each interval.
    func notifyProgress(on stream: CallWatches) {
        guard gateway.now >= stream.notifiedAt + progressMilliseconds, isSettled, let call = stream.call, !call.isFull
        else { return }
        stream.notifiedAt = gateway.now
        stream.early.removeAll { $0.stage == .ended || $0.next <= scanned + 1 }
        let notified = stream.watches.values.filter(\.options.notifiesProgress).sorted { $0.serial < $1.serial }
        for watch in notified {
            if watch.isQuiet, watch.stage == .current, watch.next <= scanned + 1 {
                sendProgress(id: watch.id, to: call)
            }
            watch.isQuiet = true
        }
    }

    private func sendProgress(id: Int64, to call: EtcdCall) {
        var response = call.response(at: scanned)
        response.add(2, signed: id)
        call.send(response)
    }
}

extension ArraySlice<EtcdEvent> {
    /// The first events that fit, and at least one.
    fileprivate func prefix(bytes: Int) -> ArraySlice<EtcdEvent> {
        var left = bytes - 128
        let fitting = prefix { event in
            left -= protoSize(ofContent: event.wireSize)
            return left >= 0
        }
        return fitting.isEmpty ? prefix(1) : fitting
    }
}

// The lines of watches, of streams of states, and of subscriptions to topics.

/// One watch of a stream.
struct WatchOptions {
    let id: JSON?
    let scope: Scope
    let after: Int?
    let isInitial: Bool
    let withValues: Bool
    let progressMilliseconds: Int
}

extension APIRequest {
    var watches: [WatchOptions] {
        guard method == "POST" else {
            return [
                WatchOptions(
                    id: nil, scope: Scope(path: self["path"] ?? "/", name: self["scope"] ?? "node"),
                    after: number("after") ?? number("from").map { $0 - 1 }, isInitial: flag("initial"),
                    withValues: self["values"] != "false",
                    progressMilliseconds: self["progress"]?.milliseconds ?? 10_000)
            ]
        }
        return (body["watches"]?.elements ?? []).map {
            WatchOptions(
                id: $0["id"], scope: Scope(path: $0["path"]?.string ?? "", name: $0["scope"]?.string ?? "node"),
                after: $0["after"]?.number ?? $0["from"]?.number.map { $0 - 1 },
                isInitial: $0["initial"]?.isTrue ?? false,
                withValues: $0["values"]?.isTrue ?? true,
                progressMilliseconds: $0["progress"]?.string?.milliseconds ?? 10_000)
        }
    }
}

extension HistoryChecker {
    /// - Parameter start: the index at which the stream began.
    func checkStream(of call: APICall, since start: Int) -> String? {
        guard call.request.isStream, call.response?.status == 200 else { return nil }
        if let complaint = checkProgress(of: call) { return complaint }
        switch call.request.template {
        case "/v1/watch": return call.request.watches.lazy.compactMap { check($0, of: call, since: start) }.first
        case "/v1/topics/{name}": return checkMessages(of: call, since: start)
        default: return checkStates(of: call, since: start)
        }
    }

    /// The rules for all streams: how they end, and that they are never silent for long.
    private func checkProgress(of call: APICall) -> String? {
        let ends = call.lines.filter { $0.document.type == "end" }
        let isOver = ends.count == (call.request.method == "POST" ? call.request.watches.count : 1)
        guard isOver || !call.hasStreamEnded else { return "the stream has ended without saying why" }
        guard !call.conversation.isHindered, !history.mayShed else { return nil }
        if !isOver, call.conversation.isClosedByMember { return "the member has cut the stream" }
        if isOver, call.conversation.closed?.time ?? 0 > ends[ends.count - 1].moment.time + history.slack,
            !call.hasStreamEnded
        {
            return "the stream has stayed open after its end"
        }
        var (previous, confirmed) = (call.ended, 0)
        var watches = call.request.watches
        for (line, moment) in call.lines + (isOver ? [] : [(.null, call.conversation.closed ?? call.ended)]) {
            // Progress is sent on a grid of 100 ms.
            let interval = (watches.map(\.progressMilliseconds).min() ?? 0) * 1020 + 110_000 + history.slack
            if isCalm(from: previous.time, to: moment.time) {
                guard moment.time <= previous.time + interval else {
                    return "the stream was silent before \(moment.time) µs"
                }
                guard line.type != "no_leader" else { return "a healthy cluster has no leader at \(moment.time) µs" }
            }
            if line.type == "progress" {
                // Each of these follows a read barrier that began after the one before.
                guard line.revision >= confirmed else { return "\(line) is stale" }
                confirmed = versions[moment.index].revision
            }
            if line.type == "end", watches.count > 1 { watches.removeAll { $0.id == line["id"] } }
            previous = moment
        }
        return nil
    }

    /// Returns whether a line that arrived at this moment could have been sent, or refused, at or after a revision.
    private func hasRight(_ isWanted: Bool, to request: APIRequest, since revision: Int, at moment: Moment) -> Bool {
        versions[...moment.index].reversed().prefix { $0.revision >= revision }.contains { version in
            var model = version
            if !isWanted { model.clock = max(model.clock, moment.clock) }
            return (model.denial(of: request) == nil) == isWanted
        }
    }

    private func check(end line: JSON, of call: APICall, as request: APIRequest, since start: Int, at moment: Moment)
        -> Bool
    {
        switch line["reason"]?.string {
        case "stopping": call.conversation.isHindered
        case "forbidden": hasRight(false, to: request, since: versions[start].revision, at: moment)
        default: false
        }
    }

    /// Returns a complaint if a change that the stream lacks was due while it was open.
    private func checkDelay(of call: APICall, revision: Int?, until moment: Moment?) -> String? {
        guard let revision, let time = moment?.time, !call.conversation.isHindered, !history.mayShed,
            case let due = max(archive.revisions[revision].committedAt, call.ended.time), time > due + history.slack,
            isCalm(from: due, to: time)
        else { return nil }
        return "revision \(revision) is \((time - due) / 1000) ms late"
    }

    // MARK: Events

    private func check(_ watch: WatchOptions, of call: APICall, since start: Int) -> String? {
        var alone = call.request
        (alone.method, alone.query) = ("GET", [("path", watch.scope.path)])
        let first = versions[start]
        let common: JSON = ["id": watch.id]
        var listing: [JSON] = []
        if watch.isInitial {
            listing = first.nodes.sorted(in: watch.scope).map {
                ["type": "initial", "node": $1.document(at: $0, withValue: watch.withValues)]
            }
            listing.append(["type": "synced", "revision": first.revision])
        }
        var due = archive.revisions(after: watch.after ?? first.revision, through: .max).compactMap {
            number, revision -> JSON? in
            let events = revision.events.filter { watch.scope.contains($0.path) }.map {
                $0.document(withValue: watch.withValues)
            }
            return events.isEmpty ? nil : ["type": "events", "revision": number, "events": events]
        }[...]
        for (line, moment) in call.lines where line["id"] == nil || line["id"] == watch.id {
            let isCurrent = listing.isEmpty && due.first?.revision ?? .max > line.revision
            switch line.type {
            case "no_leader": continue
            case "progress":
                guard isCurrent, line.revision <= versions[moment.index].revision else { return "\(line) is wrong" }
            case "end" where line["reason"] == .string("diverged"):
                return watch.after ?? 0 > first.revision ? nil : "\(line) is wrong"
            case "end" where line["reason"] == .string("compacted"):
                return isCurrent && line.revision + 1 < floor(at: moment.index) ? nil : "\(line) is wrong"
            case "end":
                let isRight =
                    (isCurrent || !listing.isEmpty) && check(end: line, of: call, as: alone, since: start, at: moment)
                return isRight ? nil : "\(line) is wrong"
            default:
                let expected = (listing.isEmpty ? due.popFirst() : listing.removeFirst()).map {
                    applyingACLs(to: $0, following: line, of: alone, by: versions[start...max(start, moment.index)])
                }
                guard let expected, line == expected + common else { return "\(line) must be \(expected ?? .null)" }
                guard hasRight(true, to: alone, since: max(line.revision, first.revision), at: moment) else {
                    return "\(line) is forbidden"
                }
                if line.type == "events", let late = checkDelay(of: call, revision: line.revision, until: moment) {
                    return late
                }
            }
            guard watch.after ?? 0 <= first.revision else { return "it goes on after a revision that has not happened" }
        }
        return checkDelay(
            of: call, revision: listing.isEmpty ? due.first?.revision : 0, until: call.conversation.closed)
    }

    /// A member judges a value when it sends it, by the ACL that the node had when the line was encoded. A value may thus
    /// be hidden if any of these states hides it, and must be if its own ACL keeps the caller out in all of them.
    private func applyingACLs(
        to expected: JSON, following line: JSON, of request: APIRequest, by models: ArraySlice<ClusterModel>
    ) -> JSON {
        func shown(_ whole: JSON, _ actual: JSON?, writtenAt written: Int) -> JSON {
            guard whole.hasValue, let path = whole["path"]?.string else { return whole }
            let later = models.filter { $0.revision >= written }
            if later.first?.hasSeveralVersions(at: path, writtenAt: written) == true {
                return actual?["value_hidden"] == nil ? whole : whole.withHiddenValue
            }
            let isHidden =
                actual?["value_hidden"] == nil
                ? !later.contains { $0.passesOwnACL(at: path, writtenAt: written, as: $0.caller(of: request)) }
                : later.contains { $0.access.isEnabled }
                    && later.contains { $0.restrictsValue(at: path, writtenAt: written) }
                    && later.contains { !$0.allows($0.caller(of: request), "kv", "admin", path) }
            return isHidden ? whole.withHiddenValue : whole
        }
        if let node = expected["node"] {
            return expected + ["node": shown(node, line["node"], writtenAt: node.revision)]
        }
        guard let events = expected["events"]?.elements, let actual = line["events"]?.elements,
            actual.count == events.count
        else { return expected }
        return expected + ["events": zip(events, actual).map { shown($0, $1, writtenAt: expected.revision) }]
    }

    // MARK: States

    private func checkStates(of call: APICall, since start: Int) -> String? {
        let request = call.request
        var first = start
        // The last revision that the latest line may show.
        var shown: Int?
        func firstUnsent(through last: Int) -> Int? {
            guard let shown else { return 0 }
            return archive.revisions(after: shown, through: last).first { request.isWoken(by: $0.revision) }?.number
        }
        for (line, moment) in call.lines {
            if line.type == "end" {
                return check(end: line, of: call, as: request, since: start, at: moment) ? nil : "\(line) is wrong"
            }
            if line.type == "progress", firstUnsent(through: line.revision) != nil {
                return "\(line) follows an outdated state"
            }
            guard line.type == nil else { continue }
            let fitting = (first...max(first, moment.index)).filter { index in
                let model = versions[index]
                guard request.template == "/v1/services/{name}" else {
                    return model.document(ofLock: request.path).matches(line)
                }
                return model.revision == line.revision && model.document(ofService: request).matches(line)
            }
            guard let earliest = fitting.first, let latest = fitting.last else { return "there was no state \(line)" }
            guard hasRight(true, to: request, since: versions[earliest].revision, at: moment) else {
                return "\(line) is forbidden"
            }
            if let late = checkDelay(of: call, revision: firstUnsent(through: .max), until: moment) { return late }
            first = earliest
            shown = versions[latest].revision
        }
        return checkDelay(of: call, revision: firstUnsent(through: .max), until: call.conversation.closed)
    }

    // MARK: Messages

    private func checkMessages(of call: APICall, since start: Int) -> String? {
        let request = call.request
        func topic(_ index: Int) -> Topic { versions[index].topics[request.path] ?? Topic() }
        guard let opening = call.lines.first?.document else {
            return checkDelay(of: call, revision: 0, until: call.conversation.closed)
        }
        guard opening.type == "progress", var next = opening["next"]?.number,
            next == (try? topic(start).offset(from: request["from"]))
        else { return "\(opening) is not where it begins" }
        var first = start
        /// Returns the first index since the last line whose topic satisfies the condition.
        func find(until moment: Moment, _ condition: (Topic, _ offset: Int?) -> Bool) -> Int? {
            (first...max(first, moment.index)).first { condition(topic($0), try? topic($0).offset(from: "\(next)")) }
        }
        for (line, moment) in call.lines.dropFirst() where line.type != "no_leader" {
            let found: Int?
            switch line.type == "end" ? line["reason"]?.string : line.type {
            case "message":
                found = find(until: moment) { topic, offset in
                    topic.messages.first { $0.offset == offset }?.document == line
                }
                guard hasRight(true, to: request, since: line.revision, at: moment) else {
                    return "\(line) is forbidden"
                }
                if let late = checkDelay(of: call, revision: found == nil ? nil : line.revision, until: moment) {
                    return late
                }
            case "progress":
                found = find(until: moment) { $1 == $0.nextOffset && [next, $1].contains(line["next"]?.number) }
                guard
                    !(first..<versions.count).contains(where: {
                        versions[$0].revision == line.revision && topic($0).messages.last?.offset ?? 0 >= next
                    })
                else { return "\(line) hides a message" }
            case "deleted": found = find(until: moment) { $1 == nil && $0.retention == nil }
            case "compacted": found = find(until: moment) { $1 == nil && $0.retention != nil }
            default: found = check(end: line, of: call, as: request, since: start, at: moment) ? first : nil
            }
            guard let found else { return "\(line) does not follow offset \(next - 1)" }
            if line.type == "end" { return nil }
            first = found
            if let offset = line["offset"]?.number { next = offset + 1 }
        }
        let unsent = (first..<versions.count).first { (try? topic($0).offset(from: "\(next)")) != topic($0).nextOffset }
        return checkDelay(of: call, revision: unsent.map { versions[$0].revision }, until: call.conversation.closed)
    }
}

extension JSON {
    fileprivate var type: String? { self["type"]?.string }
    fileprivate var revision: Int { self["revision"]?.number ?? 0 }
}

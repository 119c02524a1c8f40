import ConcordAPI
import ConcordClient
import ConcordCommandLine
import ConcordModel

/// Carries out an `UndoPlan` in as few revisions as the limits allow. Each write holds only while its key is as the preview
/// showed it.
struct UndoWriter {
    private typealias Batch = ArraySlice<UndoPlan.Change>

    private let client: ConcordClient
    private var remaining: Batch
    private var stepsMax: Int
    private var waitsCount = 0
    /// The revisions of its writes.
    private(set) var revisions: [UInt64] = []

    init(_ plan: UndoPlan, stepsMax: Int, _ client: ConcordClient) {
        self.client = client
        self.stepsMax = stepsMax
        remaining = plan.writes[...]
    }

    var remainingCount: Int { remaining.count }

    // MARK: Checks that change nothing

    /// Refuses an undo of which any write would pass a limit.
    func checkRoom(_ rooms: [UndoRoom]) throws(ConcordError) {
        let batches = batches(of: remaining)
        for room in rooms {
            let shares = batches.map { $0.filter { room.prefix?.contains($0.step.key) ?? true } }
            let figures: [(String, Int64?, KeyPath<UndoPlan.Change, Int64>)] = [
                ("keys", room.keys, \.keys), ("bytes", room.bytes, \.bytes),
            ]
            for case (let unit, let left?, let growth) in figures {
                var (total, needed) = (Int64(0), Int64.min)
                for share in shares {
                    let added = share.reduce(0) { $0 + $1[keyPath: growth] }
                    total += added
                    if added > 0 { needed = max(needed, total) }
                }
                guard needed > left else { continue }
                let limit = room.prefix.map { "the quota of \($0.text)" } ?? "the cluster's storage quota"
                throw ConcordError(
                    .noSpace, detail: "the undo would exceed \(limit) by \(needed - left) \(unit); nothing was changed")
            }
        }
    }

    /// Finds a missing right or fencing token.
    func checkPermission() async throws(ConcordError) {
        let names = remaining.map { change in
            var change = change
            if var contents = change.step.contents {
                contents.value = []
                change.step.action = .put(contents)
            }
            return change
        }
        var whole = self
        whole.stepsMax = ModelLimits.stepsPerCommandMax
        for steps in whole.batches(of: names[...]).map({ $0.map(\.step) }) {
            _ = try await send(UndoOperation(steps, isCheck: true))
        }
    }

    // MARK: Writes

    /// Writes one revision, or prepares another attempt.
    mutating func writeNext() async throws(ConcordError) {
        let batch = firstBatch(of: remaining)
        do throws(ConcordError) {
            if let step = batch.first?.step, !Key.isFlat(step.key.bytes),
                UndoWriter.size(of: step) > ToolLimits.undoBatchBytes
            {
                try await write(large: step)
            } else {
                revisions.append(try await send(UndoOperation(batch.map(\.step))))
            }
            remaining = remaining.dropFirst(batch.count)
            waitsCount = 0
        } catch {
            if error.code == .limitExceeded, batch.count > 1 {
                stepsMax = batch.count / 2
                return
            }
            // The undo's own writes have used up a quota's minute.
            if error.code == .noSpace, error.detail.contains("written bytes a minute"), !revisions.isEmpty,
                waitsCount < ToolLimits.undoWaitSeconds, (try? await Task.sleep(for: .seconds(1))) != nil
            {
                waitsCount += 1
                return
            }
            // The cluster removes a container itself once an earlier transaction has taken its last child.
            let isGone = error.code == .notFound || error.code == .revisionMismatch && error.node == nil
            guard isGone, let position = batch.firstIndex(where: { $0.name == error.path }),
                batch[position].step.action == .delete
            else { throw error }
            remaining.remove(at: position)
        }
    }

    /// The value is too large for JSON, so it follows the node's ACL and counters in a request of its own.
    private mutating func write(large step: UndoStep) async throws(ConcordError) {
        guard var contents = step.contents else { return }
        let value = contents.value.take()
        var rest = step
        if step.setsACL || step.nextSequence > 0 {
            rest.action = .put(contents)
            rest.revision = Revision(try await send(UndoOperation([rest])))
            revisions.append(rest.revision.rawValue)
            remaining[remaining.startIndex].step.revision = rest.revision
            remaining[remaining.startIndex].step.nextSequence = 0
            contents.acl = nil
            contents.value = value
            remaining[remaining.startIndex].step.action = .put(contents)
        }
        let result = try await client.put(
            step.key.text, value.map { ConcordValue($0) }, lifetime: contents.clientLifetime, if: rest.condition)
        revisions.append(result.position.revision)
    }

    private func send(_ operation: UndoOperation) async throws(ConcordError) -> UInt64 {
        let request = TransportRequest(
            method: "POST", target: "/v1/undo", headers: [(name: "Content-Type", value: "application/json")],
            body: ParsedUndo.body(of: operation))
        return try Tool.decode(UndoDocument.self, await client.send(request)).revision
    }

    // MARK: Batches

    private func batches(of changes: Batch) -> [Batch] {
        var (rest, batches) = (changes, [Batch]())
        while !rest.isEmpty {
            batches.append(firstBatch(of: rest))
            rest = rest.dropFirst(batches[batches.count - 1].count)
        }
        return batches
    }

    /// Returns at least one change.
    private func firstBatch(of changes: Batch) -> Batch {
        var bytes = 0
        let fitting = changes.prefix(stepsMax).prefix { change in
            bytes += UndoWriter.size(of: change.step)
            return bytes <= ToolLimits.undoBatchBytes
        }
        return fitting.isEmpty ? changes.prefix(1) : fitting
    }

    /// At least the bytes of a step's JSON. A transaction has the value as text, which escapes may make longer.
    static func size(of step: UndoStep) -> Int {
        let value = step.contents?.value
        let text = Key.isFlat(step.key.bytes) ? 0 : TransactionElement().with(value: value).json.count
        return 256 + 2 * step.key.count + 12 * (step.contents?.acl?.bytes.count ?? 0)
            + max(text, (value?.count ?? 0) / 3 * 4)
    }
}

extension UndoStep {
    fileprivate var condition: Condition { revision == .zero ? .absent : .revision(revision.rawValue) }
}

extension KeyContents {
    fileprivate var clientLifetime: ConcordLifetime {
        guard let lifetime else { return .persistent }
        let time = Duration.milliseconds(lifetime.milliseconds)
        return lifetime.kind == .container ? .container(delay: time) : .ttl(time)
    }
}

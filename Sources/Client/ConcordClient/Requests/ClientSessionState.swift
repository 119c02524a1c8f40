typealias WriteIDContinuation = CheckedContinuation<Result<ClientSession.WriteID, ConcordError>, Never>

/// The mutable state of a `ClientSession`, protected by its mutex.
struct ClientSessionState {
    typealias AdmittedWrite = (continuation: WriteIDContinuation, writeID: ClientSession.WriteID)

    private struct Generation {
        let clientID: String
        var next: UInt64 = 1
        var answeredThrough: UInt64 = 0
        var answeredOutOfOrder: Set<UInt64> = []
        /// Whether the first write was answered, which means that the cluster knows this client id.
        var isRegistered = false
        var inFlight = 0

        /// Allocates the next sequence number, or returns `nil` if the write must wait.
        mutating func admit() -> UInt64? {
            guard next == 1 || isRegistered && next - answeredThrough <= ClientLimits.inFlightWritesMax else {
                return nil
            }
            next += 1
            inFlight += 1
            return next - 1
        }

        mutating func endWrite(_ sequence: UInt64) {
            inFlight -= 1
            if sequence == answeredThrough + 1 {
                answeredThrough = sequence
            } else {
                answeredOutOfOrder.insert(sequence)
            }
            while !answeredOutOfOrder.isEmpty, answeredOutOfOrder.remove(answeredThrough + 1) != nil {
                answeredThrough += 1
            }
        }
    }

    enum Waiter {
        case preparing
        case waiting(WriteIDContinuation)
        case abandoned(ConcordError)
    }

    private var generations: [Int: Generation]
    private var current = 0
    var waiters: [UInt64: Waiter] = [:]
    /// Waiter ids in arrival order. Ids no longer in `waiters` are skipped.
    private var order: [UInt64] = []
    private var nextWaiter: UInt64 = 0

    init(clientID: String) {
        generations = [0: Generation(clientID: clientID)]
    }

    /// Returns a write id if one is available and no other write is waiting.
    mutating func admitAtOnce() -> ClientSession.WriteID? {
        waiters.isEmpty ? admit() : nil
    }

    /// Returns the sequence number up to which all writes of the generation have completed.
    func answeredThrough(_ generation: Int) -> UInt64 {
        generations[generation]?.answeredThrough ?? 0
    }

    mutating func markRegistered(_ generation: Int) {
        generations[generation]?.isRegistered = true
    }

    private mutating func admit() -> ClientSession.WriteID? {
        guard let sequence = generations[current]?.admit(), let clientID = generations[current]?.clientID else {
            return nil
        }
        return ClientSession.WriteID(generation: current, clientID: clientID, sequence: sequence)
    }

    mutating func prepareWaiter() -> UInt64 {
        let id = nextWaiter
        nextWaiter += 1
        waiters[id] = .preparing
        order.append(id)
        return id
    }

    /// Marks the write as completed and advances `answeredThrough` as far as possible.
    mutating func endWrite(_ writeID: ClientSession.WriteID) {
        precondition(
            generations[writeID.generation] != nil, "a write ended for a client id with no writes in flight")
        generations[writeID.generation]?.endWrite(writeID.sequence)
        dropIfFinished(writeID.generation)
    }

    /// Starts a new generation with `clientID`, unless generation `number` has already been retired.
    mutating func retire(_ number: Int, _ clientID: String) {
        guard number == current else { return }
        current += 1
        generations[current] = Generation(clientID: clientID)
        dropIfFinished(number)
    }

    private mutating func dropIfFinished(_ number: Int) {
        if number != current, let generation = generations[number], generation.inFlight == 0 {
            generations[number] = nil
        }
    }

    mutating func admitWaiters() -> [AdmittedWrite] {
        var admitted: [AdmittedWrite] = []
        var position = 0
        search: while position < order.count {
            let id = order[position]
            switch waiters[id] {
            case .waiting(let continuation):
                guard let writeID = admit() else { break search }
                waiters[id] = nil
                admitted.append((continuation, writeID))
                position += 1
            case .preparing, .abandoned:
                // This waiter has not suspended yet and will call this method itself. Stop here to keep FIFO order.
                break search
            case nil:
                position += 1
            }
        }
        order.removeFirst(position)
        return admitted
    }
}

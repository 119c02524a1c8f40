/// One step of a transaction on Consul's keys.
package struct ConsulStep: Equatable, Sendable {
    /// Raw values are stored on disk.
    package enum Verb: UInt8, CaseIterable, Sendable {
        case set = 1
        case cas, lock, unlock, delete, deleteTree, deleteCAS
        case get, getTree, checkIndex, checkSession, checkNotExists

        package var isWrite: Bool { rawValue <= Verb.deleteCAS.rawValue }

        /// The verb's name in the API.
        package var name: String {
            switch self {
            case .set: "set"
            case .cas: "cas"
            case .lock: "lock"
            case .unlock: "unlock"
            case .delete: "delete"
            case .deleteTree: "delete-tree"
            case .deleteCAS: "delete-cas"
            case .get: "get"
            case .getTree: "get-tree"
            case .checkIndex: "check-index"
            case .checkSession: "check-session"
            case .checkNotExists: "check-not-exists"
            }
        }
    }

    package var verb: Verb
    /// Only `deleteTree` takes an empty key.
    package var key: [UInt8]
    package var value: [UInt8]
    package var flags: UInt64
    package var index: UInt64
    package var session: ConsulSessionID?

    package init(
        _ verb: Verb, _ key: [UInt8], value: [UInt8] = [], flags: UInt64 = 0, index: UInt64 = 0,
        session: ConsulSessionID? = nil
    ) {
        self.verb = verb
        self.key = key
        self.value = value
        self.flags = flags
        self.index = index
        self.session = session
    }

    package var right: Right { Right(.consul, verb.isWrite ? .write : .read, Key(key)) }
}

/// One version of a key. Its slices share their buffer with the state.
package struct ConsulEntry: Equatable, Sendable {
    package var key: ArraySlice<UInt8>
    package var value: ArraySlice<UInt8>
    package var flags: UInt64
    package var lockIndex: UInt64 = 0
    package var session: ConsulSessionID?
    package var createIndex: UInt64 = 0
    package var modifyIndex: UInt64 = 0

    package init(key: ArraySlice<UInt8>, value: ArraySlice<UInt8>, flags: UInt64) {
        self.key = key
        self.value = value
        self.flags = flags
    }
}

package enum ConsulResult: Equatable, Sendable {
    /// What the steps have read or written, in their order. Only `get` and `getTree` return values.
    case entries([ConsulEntry])
    /// Nothing has changed, because of these steps.
    case failures([ConsulFailure])
    /// The transaction has run, but its reads would return more than a member holds for one request.
    case tooLarge
}

package struct ConsulFailure: Equatable, Sendable {
    package enum Reason: Error, Equatable, Sendable {
        case staleIndex, heldByOther, notHeld, lockDelay, noSession, invalidSession, missing, exists
        case otherSession(ConsulSessionID?)
        case otherIndex(UInt64)
    }

    package var step: Int
    package var reason: Reason

    package init(step: Int, _ reason: Reason) {
        self.step = step
        self.reason = reason
    }
}

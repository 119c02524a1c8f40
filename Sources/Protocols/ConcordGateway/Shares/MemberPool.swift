/// Something of which a member has a limited amount, and what each user holds of it (decision 61).
///
/// Up to its limit, a pool serves anyone. Beyond that lies a margin which is closed to the heaviest user. The fuller the
/// margin gets, the less a user may hold to be served from it, so some of it is always left for a newcomer.
package final class MemberPool {
    package enum Kind {
        case connections
        /// Watches, waits or calls. A connection that holds any stays with its token.
        case waits
        /// Bytes, which are often in memory before they can be refused.
        case buffers
        case memory
    }

    /// The most recent refusal, and who held the most at that time.
    struct Shortage {
        let time: UInt64
        let user: PoolUser
        let percent: Int
    }

    /// Completes "is short of".
    let name: String
    let kind: Kind
    package var limit: Int
    /// What one unit takes of `memory`. It must not change while any is held.
    package var bytesEach: Int
    let memory: MemberPool?
    package private(set) var total = 0
    var shortage: Shortage?
    /// Indexed by the slots of the users.
    private var held: [Int] = []
    private(set) var heaviestSlot = 0
    private var nextSearch: UInt64 = 0

    init(_ name: String, _ kind: Kind, limit: Int, bytesEach: Int = 0, of memory: MemberPool? = nil) {
        self.name = name
        self.kind = kind
        self.limit = limit
        self.bytesEach = bytesEach
        self.memory = memory
    }

    /// That of buffers is wider, so that the smallest budget has room for a value.
    package var margin: Int { limit / (kind == .buffers ? 4 : 8) }

    subscript(slot: Int) -> Int { slot < held.count ? held[slot] : 0 }

    func add(_ amount: Int, for user: PoolUser) {
        while held.count <= user.slot { held.append(0) }
        held[user.slot] += amount
        total += amount
        memory?.add(amount * bytesEach, for: user)
    }

    /// Whether a user is served although the pool would then hold `wanted`, which is more than `start`.
    /// - Parameter start: the limit for this kind of request.
    func spares(_ user: PoolUser, wanted: Int, beyond start: Int, now: UInt64) -> Bool {
        let own = self[user.slot]
        if user.isAdministrator, own < limit / OverloadLimits.administratorsShare { return true }
        if now >= nextSearch || own > self[heaviestSlot] {
            nextSearch = now + OverloadLimits.scanMilliseconds
            heaviestSlot = held.indices.max { held[$0] < held[$1] } ?? 0
        }
        guard own < self[heaviestSlot] else { return false }
        // What the heaviest user has taken beyond the limit must not close the margin to the others.
        let overdraft = max(self[heaviestSlot] - max(start, limit), 0)
        let end = max(start, limit) + margin
        let left = Double(end - wanted + overdraft) / Double(max(end - start, 1))
        return Double(own) < left * Double(start / 2)
    }
}

/// Who is charged for what a connection holds.
final class PoolUser {
    enum Name: Hashable {
        case token([UInt8])
        /// A client that has shown no valid token.
        case address(String?)
        case adminSocket
    }

    let name: Name
    let slot: Int
    var isAdministrator: Bool
    var channelsCount = 0
    /// The latest batch of events that was ordered as `WatchUrgency.firstOfUser`.
    weak var firstBatch: WatchBatch?

    init(_ name: Name, slot: Int) {
        self.name = name
        self.slot = slot
        isAdministrator = name == .adminSocket
    }

    var isToken: Bool { if case .token = name { true } else { false } }

    var text: String {
        switch name {
        case .token(let id): "the token \(String(decoding: id, as: UTF8.self))"
        case .address(let address): address.map { "the address \($0)" } ?? "a client without an address"
        case .adminSocket: "the admin socket"
        }
    }
}

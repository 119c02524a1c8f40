package import ConcordText
internal import Synchronization

/// Looks the members' names up for the library and the agent, so that a slow name server costs its delay once, and not
/// for every connection.
///
/// A name has at most one lookup in flight. It outlasts the request that began it, and later requests share it. If it is
/// slow or the name servers fail, the addresses of the last successful lookup serve.
package final class HostLookups: Sendable {
    private final class Lookup: Sendable {
        let begun = SystemClock.monotonicMilliseconds()
        /// Is never cleared, so it ends every wait.
        let done: Wakeup
        let result = Mutex<Result<[SocketAddress], SystemError>?>(nil)

        init() throws(SystemError) { done = try Wakeup() }
    }

    private struct Name {
        var known: [SocketAddress] = []
        var running: Lookup?
    }

    /// How long a connection waits for a lookup if the name has known addresses. A healthy name server is faster.
    private static let patienceMilliseconds: UInt64 = 100
    /// Clients name a few hosts. The known addresses are forgotten if a program keeps naming new ones.
    private static let namesMax = 1024

    private let book = AddressBook()
    private let names = Mutex<[HostAndPort: Name]>([:])

    package init() {}

    /// The number of addresses that the latest lookup found; 1 before the first.
    package func count(of target: HostAndPort) -> Int { book.count(of: target) }

    /// Begins a lookup without waiting for it.
    package func prepare(_ target: HostAndPort) {
        if SocketAddress.literal(target) == nil { _ = try? join(target) }
    }

    package func knows(_ target: HostAndPort) -> Bool { names.withLock { $0[target]?.known.isEmpty == false } }

    /// Blocks for as long as the system's resolver does, unless the name has known addresses.
    /// - Parameter first: the position of the address to begin with, modulo their number.
    /// - Parameter timeout: the longest wait, in milliseconds.
    package func resolve(_ target: HostAndPort, first: Int = 0, timeout: UInt64 = .max >> 1) throws(SystemError)
        -> [SocketAddress]
    {
        if let literal = SocketAddress.literal(target) { return [literal] }
        let (lookup, known) = try join(target)
        let deadline = min(
            SystemClock.monotonicMilliseconds() + timeout,
            known.isEmpty ? .max : lookup.begun + Self.patienceMilliseconds)
        while lookup.result.withLock({ $0 == nil }), case let now = SystemClock.monotonicMilliseconds(), now < deadline
        {
            _ = lookup.done.isSignaled(within: Int32(clamping: deadline - now))
        }
        var addresses = known
        switch lookup.result.withLock({ $0 }) {
        case .success(let found): addresses = found
        case .failure(let error): if known.isEmpty || !error.isNameServerFailure { throw error }
        case nil: break
        }
        guard !addresses.isEmpty else {
            throw SystemError(operation: "resolve \(target.host)", text: "the name server has not answered in time")
        }
        let start = first % addresses.count
        return Array(addresses[start...] + addresses[..<start])
    }

    /// Returns the name's lookup, which is started if necessary, and the addresses that were known before it.
    private func join(_ target: HostAndPort) throws(SystemError) -> (Lookup, [SocketAddress]) {
        try names.withLock { names throws(SystemError) in
            let name = names[target] ?? Name()
            if let running = name.running { return (running, name.known) }
            if names[target] == nil, names.count >= Self.namesMax { names = [:] }
            let lookup = try Lookup()
            try Thread.start(name: "concord-lookup") { self.run(lookup, of: target) }.detach()
            names[target] = Name(known: name.known, running: lookup)
            return (lookup, name.known)
        }
    }

    private func run(_ lookup: Lookup, of target: HostAndPort) {
        let result = Result { () throws(SystemError) in try book.resolve(target, first: 0) }
        names.withLock { names in
            names[target]?.running = nil
            switch result {
            case .success(let found): names[target]?.known = found
            // The addresses of a name that no longer exists may be somebody else's by now.
            case .failure(let error): if !error.isNameServerFailure { names[target] = nil }
            }
        }
        lookup.result.withLock { $0 = result }
        lookup.done.signal()
    }
}

package import ConcordText
import Synchronization

/// Resolves host names, and keeps each name's addresses in the order in which they were first seen. Name servers
/// shuffle their answers, so a client could not otherwise move on from an address whose server hangs.
package final class AddressBook: Sendable {
    /// Clients name a few hosts. The book starts over if a program keeps naming new ones.
    private static let namesMax = 1024

    private let known = Mutex<[HostAndPort: [SocketAddress]]>([:])

    package init() {}

    /// The number of addresses that the latest lookup found; 1 before the first.
    package func count(of target: HostAndPort) -> Int { known.withLock { $0[target]?.count ?? 1 } }

    /// Queries the system resolver, which can block for seconds.
    /// - Parameter first: the position of the address to begin with, modulo their number.
    package func resolve(_ target: HostAndPort, first: Int) throws(SystemError) -> [SocketAddress] {
        if let literal = SocketAddress.literal(target) { return [literal] }
        let found = try SocketAddress.resolve(target)
        let ordered = known.withLock { known in
            var ordered = (known[target] ?? []).filter(found.contains)
            for address in found where !ordered.contains(address) { ordered.append(address) }
            if known.count >= AddressBook.namesMax { known = [:] }
            known[target] = ordered
            return ordered
        }
        let start = first % ordered.count
        return Array(ordered[start...] + ordered[..<start])
    }
}

#if SocketTransport && os(Linux)
    import ConcordLinux
    import Dispatch
    import Synchronization

    /// Looks host names up so that a slow name server costs its delay once, and not for every connection.
    ///
    /// A name has at most one lookup in flight. It outlasts the request that began it, and later requests share it. If
    /// it is slow or the name servers fail, the addresses of the last successful lookup serve.
    final class NameLookups: Sendable {
        private final class Lookup: Sendable {
            let begun = DispatchTime.now()
            let done = DispatchGroup()
            let result = Mutex<Result<[SocketAddress], SystemError>?>(nil)
        }

        private struct Name {
            var known: [SocketAddress] = []
            var running: Lookup?
        }

        private let book = AddressBook()
        private let names = Mutex<[HostAndPort: Name]>([:])

        /// The number of addresses that the latest lookup found; 1 before the first.
        func count(of target: HostAndPort) -> Int { book.count(of: target) }

        /// Begins a lookup without waiting for it.
        func prepare(_ target: HostAndPort) {
            if SocketAddress.literal(target) == nil { _ = try? join(target) }
        }

        /// Blocks for as long as the system's resolver does, unless the name has known addresses.
        /// - Parameter first: the position of the address to begin with, modulo their number.
        func resolve(_ target: HostAndPort, first: Int = 0) throws(SystemError) -> [SocketAddress] {
            if let literal = SocketAddress.literal(target) { return [literal] }
            let (lookup, known) = try join(target)
            let patience = lookup.begun + .milliseconds(ClientLimits.lookupPatienceMilliseconds)
            _ = lookup.done.wait(timeout: known.isEmpty ? .distantFuture : patience)
            var addresses = known
            switch lookup.result.withLock({ $0 }) {
            case .success(let found): addresses = found
            case .failure(let error): if known.isEmpty || !error.isNameServerFailure { throw error }
            case nil: break
            }
            let start = first % addresses.count
            return Array(addresses[start...] + addresses[..<start])
        }

        /// Returns the name's lookup, which is started if necessary, and the addresses that were known before it.
        private func join(_ target: HostAndPort) throws(SystemError) -> (Lookup, [SocketAddress]) {
            try names.withLock { names throws(SystemError) in
                let name = names[target] ?? Name()
                if let running = name.running { return (running, name.known) }
                if names[target] == nil, names.count >= ClientLimits.hostNamesMax { names = [:] }
                let lookup = Lookup()
                lookup.done.enter()
                do throws(SystemError) {
                    try Thread.start(name: "concord-lookup") { self.run(lookup, of: target) }.detach()
                } catch {
                    lookup.done.leave()
                    throw error
                }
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
            lookup.done.leave()
        }
    }
#endif

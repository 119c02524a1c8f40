package import ConcordModel

// The rights of Consul's clients. Sessions follow the rules for leases, and the catalog those for services.

extension StateMachine {
    /// - Parameter right: `nil` if any right will do.
    package func denial(ofConsul right: Right?, to principal: Principal, clock: UInt64) -> AccessDenial? {
        guard isAccessEnabled else { return nil }
        guard let caller = accessTable.identify(principal, clock: clock) else { return .unauthenticated }
        guard let right else {
            return caller.denial(lacking: caller.hasRight { _ in true } ? nil : Right(.services, .read))
        }
        return caller.denial(lacking: missing(right, caller))
    }

    func missing(for operation: ConsulOperation, _ caller: Identity) -> Right? {
        switch operation {
        case .transaction(let steps):
            return steps.lazy.compactMap { step in
                let lease = step.verb == .lock || step.verb == .unlock ? step.session?.lease : nil
                return missing(step.right, caller) ?? lease.flatMap { missing(toUse: $0, caller) }
            }.first
        case .createSession: return missing(Right(.leases, .write), caller)
        case .destroySession(let id):
            return missing(toUse: id.lease, caller) ?? missing(.write, onContentsOf: id.lease, caller)
        case .register(let registration):
            let node = registration.node
            if let document = registration.nodeDocument, document != consulNode(node)?.document {
                return missing(Right(.services, .write), caller)
            }
            let parts = registration.checks.map { ConsulPart.check(Array($0.name.utf8)) }
            return missing(
                toChange: parts + (registration.serviceID.map { [.service(id: $0)] } ?? []), on: node,
                and: registration.instance?.name, caller)
        case .deregister(let node, let part?): return missing(toChange: [part], on: node, caller)
        case .maintain(let node, let id?, _): return missing(toChange: [.service(id: id)], on: node, caller)
        case .deregister(_, nil), .maintain(_, nil, _): return missing(Right(.services, .write), caller)
        }
    }

    /// A request about parts that do not exist still takes space in the log, so it needs the right on some service.
    private func missing(
        toChange parts: [ConsulPart], on node: [UInt8], and named: ServiceInstanceKey? = nil, _ caller: Identity
    ) -> Right? {
        let instances = parts.compactMap { consulInstance(with: $0, on: node) } + (named.map { [$0] } ?? [])
        guard instances.isEmpty else { return instances.lazy.compactMap { missing(toWrite: $0, caller) }.first }
        let mayWrite = caller.hasRight { $0.scope == .services && $0.level != .read }
        return mayWrite ? nil : Right(.services, .write)
    }
}

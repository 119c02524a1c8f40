import ConcordAPI

extension ConcordClient {
    /// Returns the listed instances of a service, which excludes draining and unhealthy ones.
    /// - Parameters:
    ///   - tag: returns only instances with this tag.
    ///   - zone: returns only instances in this zone.
    /// - Throws: a common error (see `ConcordClient`). A failure is never reported as an empty list.
    public func resolve(
        _ service: String, tag: String? = nil, zone: String? = nil
    ) async throws(ConcordError) -> [ServiceInstance] {
        var target = try RequestTarget(service: service)
        if let tag { target.add("tag", tag) }
        if let zone { target.add("zone", zone) }
        return try await read(target).decode(ServiceDocument.self).instances.map(ServiceInstance.init)
    }

    /// Yields a service's listed instances, initially and after each change. Intermediate states may be skipped.
    public func instances(of service: String) -> ConcordSequence<[ServiceInstance]> {
        latest { () throws(ConcordError) in
            try RequestTarget(service: service)
        } decode: { reply throws(ConcordError) in
            try reply.decode(ServiceDocument.self).instances.map(ServiceInstance.init)
        }
    }

    /// Returns a load balancer for the service. It tracks the instances in the background until it is deallocated.
    public func balancer(for service: String, by policy: BalancingPolicy = .leastBusy) -> ServiceBalancer {
        ServiceBalancer(service, instances(of: service), policy, executor)
    }
}

/// How a balancer selects an instance.
public enum BalancingPolicy: Hashable, Sendable {
    /// Selects the instance with the fewest in-flight calls relative to its weight.
    case leastBusy
    /// Weighted round robin.
    case roundRobin
    /// Applies `leastBusy` to the instances in this zone, or to all instances if the zone has none.
    case sameZone(String)
}

// Frameworks have types with some of this library's shorter names. `ConcordClient.Cache` would not help by itself,
// because the class hides the module of the same name.

/// `Cache`, under a name that differs from Vapor's.
public typealias ConcordCache = Cache
/// `Condition`, under a name that no other module has.
public typealias ConcordCondition = Condition
/// `Consistency`, under a name that no other module has.
public typealias ConcordConsistency = Consistency
/// `Relation`, under a name that differs from Fluent's.
public typealias ConcordRelation = Relation

extension ConcordClient {
    /// The same as `ConcordCache`.
    public typealias Cache = ConcordCache
    /// The same as `ConcordCondition`.
    public typealias Condition = ConcordCondition
    /// The same as `ConcordConsistency`.
    public typealias Consistency = ConcordConsistency
    /// The same as `ConcordRelation`.
    public typealias Relation = ConcordRelation
}

/// Stores a property on the heap with value semantics, as `indirect` does for an enum case.
///
/// The compiler often copies a whole struct in order to call one of its non-mutating methods. Keeping large, rarely used
/// properties out of line makes these copies cheap.
@propertyWrapper @usableFromInline package struct Indirect<Value> {
    /// Exactly one element. An array provides copy-on-write without unchecked code.
    @usableFromInline package var storage: [Value]

    @inlinable package init(wrappedValue: Value) {
        storage = [wrappedValue]
    }

    @inlinable package var wrappedValue: Value {
        _read { yield storage[0] }
        _modify { yield &storage[0] }
    }
}

extension Indirect: Sendable where Value: Sendable {}

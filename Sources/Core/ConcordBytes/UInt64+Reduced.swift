extension UInt64 {
    /// Subtracts, and stops at 0.
    @inlinable package func reduced(by other: UInt64) -> UInt64 { self - Swift.min(self, other) }
}

/// A range of a buffer that has other owners, such as a value in the state on its way to a reply. Unlike an
/// `ArraySlice`, it gives access to the whole array, which the functions of this module take.
@usableFromInline package struct SharedBytes: Equatable, Sendable {
    @usableFromInline package let storage: [UInt8]
    @usableFromInline package let range: Range<Int>

    @inlinable package init(_ storage: [UInt8], in range: Range<Int>) {
        precondition(range.lowerBound >= 0 && range.upperBound <= storage.count, "a range lies outside its bytes")
        self.storage = storage
        self.range = range
    }

    @inlinable package init(_ bytes: [UInt8]) {
        self.init(bytes, in: 0..<bytes.count)
    }

    /// The bytes alone, which are a copy if the storage holds more.
    package var bytes: [UInt8] { range.count == storage.count ? storage : Array(storage[range]) }

    @usableFromInline package static func == (left: SharedBytes, right: SharedBytes) -> Bool {
        left.storage[left.range] == right.storage[right.range]
    }
}

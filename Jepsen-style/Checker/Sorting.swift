// The standard library's sort is compiled anew for each place that calls it, which would be a sixth of this module's
// code. Within the module, these versions take its place. They are stable too, and share one sort of positions.

extension Sequence {
    func sorted(by precedes: (Element, Element) -> Bool) -> [Element] {
        let elements = Array(self)
        let order = withoutActuallyEscaping(precedes) { precedes in
            PositionOrder { precedes(elements[$0], elements[$1]) }.positions(count: elements.count)
        }
        return order.map { elements[$0] }
    }
}

extension Array {
    mutating func sort(by precedes: (Element, Element) -> Bool) { self = sorted(by: precedes) }
}

/// Hides the comparison from the optimizer, which would otherwise copy the sort for each one.
private final class PositionOrder {
    private let precedes: (Int, Int) -> Bool

    init(_ precedes: @escaping (Int, Int) -> Bool) { self.precedes = precedes }

    @inline(never) func positions(count: Int) -> [Int] {
        var positions = ContiguousArray(0..<count)
        positions.sort(by: precedes)
        return Array(positions)
    }
}

package import ConcordBytes

extension SeededRandom {
    package mutating func draw<Element>(from elements: [Element]) -> Element {
        elements[Int(below(UInt64(elements.count)))]
    }
}

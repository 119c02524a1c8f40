public import ConcordBytes

/// The offsets of one header's name and value in the message head.
@usableFromInline package struct HTTPField: Equatable, Sendable {
    @usableFromInline package var nameStart: UInt16
    @usableFromInline package var nameEnd: UInt16
    @usableFromInline package var valueStart: UInt16
    @usableFromInline package var valueEnd: UInt16

    @inlinable package init(nameStart: Int, nameEnd: Int, valueStart: Int, valueEnd: Int) {
        self.nameStart = UInt16(truncatingIfNeeded: nameStart)
        self.nameEnd = UInt16(truncatingIfNeeded: nameEnd)
        self.valueStart = UInt16(truncatingIfNeeded: valueStart)
        self.valueEnd = UInt16(truncatingIfNeeded: valueEnd)
    }

    @inlinable package var name: Range<Int> { Int(nameStart)..<Int(nameEnd) }
    @inlinable package var value: Range<Int> { Int(valueStart)..<Int(valueEnd) }

    @inline(__always) fileprivate func has(_ name: StaticString, in head: [UInt8]) -> Bool {
        nameEnd &- nameStart == name.utf8CodeUnitCount && head.has(name, at: Int(nameStart))
    }
}

/// The headers of a message, stored as offsets into the raw head. Names are lowercased, and lookups do not copy.
@usableFromInline package struct HTTPHeaders: Sendable {
    /// The whole head, including the start line.
    @usableFromInline package let head: [UInt8]
    @usableFromInline package let fields: [HTTPField]
    /// Has a bit for the sum of each name's length and last byte, modulo 64. This answers most lookups of absent headers.
    @usableFromInline var nameBits: UInt64 = 0

    @inlinable package init(head: [UInt8], fields: [HTTPField]) {
        self.head = head
        self.fields = fields
        for field in fields {
            nameBits |= 1 &<< UInt64(field.nameEnd &- field.nameStart &+ UInt16(head[Int(field.nameEnd) &- 1]))
        }
    }

    @inlinable package var count: Int { fields.count }

    /// Returns false if there is certainly no header with this name.
    @inlinable package func mayContain(_ name: StaticString) -> Bool {
        nameBits &>> UInt64(truncatingIfNeeded: name.utf8CodeUnitCount &+ Int(name.lastByte)) & 1 == 1
    }

    /// Returns the value of the first header with this lowercase name.
    @inlinable package func first(_ name: StaticString) -> ArraySlice<UInt8>? {
        mayContain(name) ? slice(ofFirst: name) : nil
    }

    @usableFromInline func slice(ofFirst name: StaticString) -> ArraySlice<UInt8>? {
        range(ofFirst: name).map { head[$0] }
    }

    /// Returns where in `head` the value of the first header with this lowercase name is.
    package func range(ofFirst name: StaticString) -> Range<Int>? {
        fields.first { $0.has(name, in: head) }?.value
    }

    /// Returns the number of headers with this lowercase name.
    package func count(_ name: StaticString) -> Int {
        var found = 0
        for field in fields where field.has(name, in: head) {
            found += 1
        }
        return found
    }

    /// Returns the values of all headers with this lowercase name, in order.
    package func all(_ name: StaticString) -> [ArraySlice<UInt8>] {
        var values: [ArraySlice<UInt8>] = []
        for field in fields where head.matches(name, in: field.name) {
            values.append(head[field.value])
        }
        return values
    }

    /// The lowercase name and the value of the header at `index`.
    package subscript(index: Int) -> (name: ArraySlice<UInt8>, value: ArraySlice<UInt8>) {
        (head[fields[index].name], head[fields[index].value])
    }
}

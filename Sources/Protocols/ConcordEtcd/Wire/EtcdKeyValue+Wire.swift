internal import ConcordBytes
internal import ConcordModel

// The protobuf of keys and events. It is either appended whole, or made of pieces that share the buffers of the state.

extension EtcdKeyValue {
    var wireSize: Int {
        let numbers =
            protoSize(ofField: created) + protoSize(ofField: modified)
            + protoSize(ofField: version) + protoSize(ofField: UInt64(bitPattern: lease))
        return numbers + protoSize(ofContent: keyRange.count)
            + (valueRange.isEmpty ? 0 : protoSize(ofContent: valueRange.count))
    }

    func pieces(as field: Int) -> [ArraySlice<UInt8>] {
        var frame: [UInt8] = []
        frame.reserveCapacity(8 * protoFieldBytesMax)
        frame.append(atMost: 2 * protoFieldBytesMax) { writeBeforeKey(as: field, size: wireSize, into: &$0) }
        let key = frame.count
        frame.append(atMost: 4 * protoFieldBytesMax) { writeBeforeValue(into: &$0) }
        let value = frame.count
        frame.append(atMost: protoFieldBytesMax) { writeAfterValue(into: &$0) }
        return [frame[..<key], storage[keyRange], frame[key..<value], storage[valueRange], frame[value...]]
    }

    @inline(__always) fileprivate func writeBeforeKey(as field: Int, size: Int, into output: inout ReservedBytes) {
        output.write(field: field, length: size)
        output.write(field: 1, length: keyRange.count)
    }

    @inline(__always) fileprivate func writeBeforeValue(into output: inout ReservedBytes) {
        output.write(field: 2, created)
        output.write(field: 3, modified)
        output.write(field: 4, version)
        if !valueRange.isEmpty { output.write(field: 5, length: valueRange.count) }
    }

    @inline(__always) fileprivate func writeAfterValue(into output: inout ReservedBytes) {
        output.write(field: 6, UInt64(bitPattern: lease))
    }
}

extension EtcdEvent {
    var wireSize: Int {
        (isDeletion ? 2 : 0) + protoSize(ofContent: current.wireSize)
            + (previous.map { protoSize(ofContent: $0.wireSize) } ?? 0)
    }

    var pieces: [ArraySlice<UInt8>] {
        var head: [UInt8] = []
        head.append(headOf: self)
        return [head[...]] + current.pieces(as: 2) + (previous?.pieces(as: 3) ?? [])
    }
}

extension [UInt8] {
    mutating func append(_ entry: EtcdKeyValue, as field: Int) {
        let size = entry.wireSize
        append(atMost: protoFieldBytesMax + size) {
            entry.writeBeforeKey(as: field, size: size, into: &$0)
            $0.writeRaw(entry.storage, in: entry.keyRange)
            entry.writeBeforeValue(into: &$0)
            if !entry.valueRange.isEmpty { $0.writeRaw(entry.storage, in: entry.valueRange) }
            entry.writeAfterValue(into: &$0)
        }
    }

    mutating func append(_ event: EtcdEvent) {
        append(headOf: event)
        append(event.current, as: 2)
        if let previous = event.previous { append(previous, as: 3) }
    }

    fileprivate mutating func append(headOf event: EtcdEvent) {
        append(atMost: 2 * protoFieldBytesMax) {
            $0.write(field: 11, length: event.wireSize)
            $0.write(field: 1, event.isDeletion ? 1 : 0)
        }
    }
}

internal import ConcordBytes
internal import ConcordModel

/// The first field of most responses.
struct ResponseHeader: Sendable {
    var cluster: UInt64 = 0
    var member: UInt64 = 0
    var revision: UInt64 = 0
    var term: UInt64 = 0
}

/// A protobuf message whose keys and events are encoded only as the client reads them. Until then they share their
/// buffers with the state. Fields must be added in the order of their numbers, and those that are zero are left out.
struct Response: Sendable {
    private enum List: Sendable {
        case entries(field: Int, ArraySlice<EtcdKeyValue>)
        case events(ArraySlice<EtcdEvent>)
        /// Fields that other responses may share.
        case encoded([UInt8])
    }

    private var bytes: [UInt8] = []
    /// How much of `bytes` has been moved.
    private var position = 0
    /// Each list belongs at an offset of `bytes`.
    private var lists: ArraySlice<(offset: Int, list: List)> = []
    /// The pieces of an item that has begun, which are moved before anything else. None is a copy of a key or value.
    private var unmoved: ArraySlice<ArraySlice<UInt8>> = []
    /// The size of the whole encoding.
    private(set) var size = 0
    private(set) var itemsCount = 0

    init() {}

    init(_ header: ResponseHeader) {
        let numbers = protoSize(ofField: header.cluster) + protoSize(ofField: header.member)
        let length = numbers + protoSize(ofField: header.revision) + protoSize(ofField: header.term)
        write(atMost: 64) {
            $0.write(field: 1, length: length)
            $0.write(field: 1, header.cluster)
            $0.write(field: 2, header.member)
            $0.write(field: 3, header.revision)
            $0.write(field: 4, header.term)
        }
    }

    /// The memory that an unread response is charged with. The state usually keeps most of its values alive anyway.
    var heldBytes: Int {
        Response.overheadBytes + max(bytes.count, min(size, 16 << 20)) + itemsCount * MemoryLayout<EtcdEvent>.stride / 2
    }

    /// Its place in a queue, and the header and spare room of its buffer. A queue grows by doubling, and the allocator
    /// keeps its outgrown buffers for a while, so a place can take four times its size.
    private static var overheadBytes: Int { 4 * MemoryLayout<Response>.stride + 128 }

    // MARK: Fields

    mutating func add(_ number: Int, _ value: UInt64) {
        write(atMost: protoFieldBytesMax) { $0.write(field: number, value) }
    }
    mutating func add(_ number: Int, signed value: Int64) { add(number, UInt64(bitPattern: value)) }
    mutating func add(_ number: Int, _ value: Bool) { add(number, value ? 1 : 0) }
    mutating func add(_ number: Int, text: String) { add(number, bytes: Array(text.utf8)) }

    mutating func add(_ number: Int, bytes content: [UInt8]) {
        guard !content.isEmpty else { return }
        write(atMost: protoFieldBytesMax + content.count) {
            $0.write(field: number, length: content.count)
            $0.writeRaw(content)
        }
    }

    mutating func add(_ number: Int, message: Response) {
        write(atMost: protoFieldBytesMax) { $0.write(field: number, length: message.size) }
        for (offset, list) in message.lists { lists.append((bytes.count + offset, list)) }
        bytes += message.bytes
        size += message.size
        itemsCount += message.itemsCount
    }

    mutating func add(_ number: Int, building fields: (inout Response) -> Void) {
        var message = Response()
        fields(&message)
        add(number, message: message)
    }

    mutating func add(_ number: Int, entries: [EtcdKeyValue]) {
        guard !entries.isEmpty else { return }
        lists.append((bytes.count, .entries(field: number, entries[...])))
        size = entries.reduce(size) { $0 + protoSize(ofContent: $1.wireSize) }
        itemsCount += entries.count
    }

    mutating func add(events: ArraySlice<EtcdEvent>) {
        guard !events.isEmpty else { return }
        lists.append((bytes.count, .events(events)))
        size = events.reduce(size) { $0 + protoSize(ofContent: $1.wireSize) }
        itemsCount += 2 * events.count
    }

    /// - Parameter events: the result of `encode`.
    mutating func add(encoded events: [UInt8]) {
        lists.append((bytes.count, .encoded(events)))
        size += events.count
    }

    /// Encodes events at once, for several responses.
    /// - Parameter bytes: the sum of their `wireSize`.
    static func encode(_ events: [EtcdEvent], bytes: Int) -> [UInt8] {
        var output: [UInt8] = []
        output.reserveCapacity(bytes + (events.count + 2) * protoFieldBytesMax)
        for event in events { output.append(event) }
        return output
    }

    @inline(__always) private mutating func write(atMost limit: Int, _ body: (inout ReservedBytes) -> Void) {
        size -= bytes.count
        bytes.append(atMost: limit, body)
        size += bytes.count
    }

    // MARK: Encoding

    /// Appends the next bytes of the encoding until `output` has `count`, or the message is complete.
    mutating func move(_ count: Int, into output: inout [UInt8]) {
        while output.count < count {
            let room = count - output.count
            let end = min(lists.first?.offset ?? bytes.count, position + room)
            if let piece = unmoved.first {
                output.append(contentsOf: piece.prefix(room))
                unmoved[unmoved.startIndex] = piece.dropFirst(room)
                if piece.count <= room { unmoved = unmoved.count > 1 ? unmoved.dropFirst() : [] }
            } else if position < end {
                output.append(atMost: end - position) { $0.writeRaw(bytes, in: position..<end) }
                position = end
            } else if lists.isEmpty {
                return
            } else if let rest = move(lists[lists.startIndex].list, count, into: &output) {
                lists[lists.startIndex].list = rest
            } else {
                lists.removeFirst()
            }
        }
    }

    /// Encodes the items that fit into `output`, and leaves the next one in `unmoved`.
    /// - Returns: the rest of the list.
    private mutating func move(_ list: List, _ count: Int, into output: inout [UInt8]) -> List? {
        var excess: [ArraySlice<UInt8>] = []
        defer { unmoved = excess[...] }
        switch list {
        case .encoded(let fields):
            excess = [fields[...]]
            return nil
        case .entries(let field, var rest):
            while excess.isEmpty, let entry = rest.popFirst() {
                let fits = output.count + protoSize(ofContent: entry.wireSize) <= count
                if fits { output.append(entry, as: field) } else { excess = entry.pieces(as: field) }
            }
            return rest.isEmpty ? nil : .entries(field: field, rest)
        case .events(var rest):
            while excess.isEmpty, let event = rest.popFirst() {
                let fits = output.count + protoSize(ofContent: event.wireSize) <= count
                if fits { output.append(event) } else { excess = event.pieces }
            }
            return rest.isEmpty ? nil : .events(rest)
        }
    }
}

extension Response {
    /// - Parameter header: `nil` for a step of a transaction, whose header has at most a revision.
    init(_ result: EtcdResponse, header: ResponseHeader?) {
        switch result {
        case .read(let revision, let entries, let count, let hasMore):
            self.init(header ?? ResponseHeader(revision: revision))
            add(2, entries: entries)
            add(3, hasMore)
            add(4, count)
        case .put(let revision, let previous):
            self.init(header ?? ResponseHeader(revision: revision))
            add(2, entries: previous)
        case .delete(let revision, let count, let previous):
            self.init(header ?? ResponseHeader(revision: revision))
            add(2, count)
            add(3, entries: previous)
        case .transaction(let succeeded, let steps):
            self.init(header ?? ResponseHeader())
            add(2, succeeded)
            for step in steps { add(3) { $0.add(step.fieldNumber, message: Response(step, header: nil)) } }
        case .tooLarge: self.init()
        }
    }
}

extension EtcdResponse {
    fileprivate var fieldNumber: Int {
        switch self {
        case .read, .tooLarge: 1
        case .put: 2
        case .delete: 3
        case .transaction: 4
        }
    }

    var steps: [EtcdResponse] { if case .transaction(_, let steps) = self { steps } else { [] } }
    var hasSucceeded: Bool { if case .transaction(let succeeded, _) = self { succeeded } else { false } }

    /// The keys that a step has found or replaced.
    var entries: [EtcdKeyValue] {
        switch self {
        case .read(_, let entries, _, _), .put(_, let entries), .delete(_, _, let entries): entries
        case .transaction, .tooLarge: []
        }
    }

    var entriesCount: Int { steps.reduce(entries.count) { $0 + 1 + $1.entriesCount } }
}

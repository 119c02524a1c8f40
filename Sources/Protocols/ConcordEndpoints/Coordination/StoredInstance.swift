import ConcordAPI
import ConcordBytes
import ConcordModel
import ConcordText

/// A registered instance, with its members as slices of the stored JSON (an encoded `InstanceContent`).
///
/// Lists copy these slices into the response. Decoding and encoding each instance with Foundation would block the event
/// loop for longer than an election timeout when there are thousands of them.
struct StoredInstance {
    /// The contents of a JSON string: without the quotes, but still escaped.
    typealias Escaped = ArraySlice<UInt8>

    let view: ServiceInstanceView
    fileprivate var address: Escaped = []
    fileprivate var port: ArraySlice<UInt8> = []
    fileprivate var weight: ArraySlice<UInt8> = []
    /// The digits of the weight, unless it is the default.
    var specialWeight: ArraySlice<UInt8>? { weight.isEmpty || weight.elementsEqual("1".utf8) ? nil : weight }
    private var tagsArray: ArraySlice<UInt8> = []
    private var metadataObject: ArraySlice<UInt8> = []
    private(set) var zone: Escaped?

    private static let backslash = UInt8(ascii: "\\")

    /// Returns `nil` if the document has no address or no port.
    init?(_ view: ServiceInstanceView) {
        self.view = view
        let fields = InstanceFields(view.document)
        address = fields.address.text.dropFirst().dropLast()
        port = fields.port.text
        weight = fields.weight.text
        tagsArray = fields.tags.text
        metadataObject = fields.metadata.text
        if !fields.zone.isNull { zone = fields.zone.text.dropFirst().dropLast() }
        if address.isEmpty || port.isEmpty { return nil }
    }

    /// Returns `nil` unless an unfiltered list of the service contains the instance.
    init?(listed view: ServiceInstanceView) {
        guard view.isListed else { return nil }
        self.init(view)
    }

    /// Only Consul's API registers an instance without a port.
    var hasPort: Bool { !port.elementsEqual("0".utf8) }

    var tags: [Escaped] { Array(strings(in: tagsArray)) }

    var metadata: [(key: [UInt8], value: Escaped)] {
        var pairs: [(key: [UInt8], value: Escaped)] = []
        var rest = strings(in: metadataObject)
        while let key = rest.next(), let value = rest.next() { pairs.append((unescaped(key), value)) }
        return pairs
    }

    func matches(_ filter: InstanceFilter) -> Bool {
        isSelected(by: filter)
            && filter.zone.map { wanted in zone.map { equals($0, wanted) } ?? false } ?? true
            && filter.tag.map { wanted in strings(in: tagsArray).contains { equals($0, wanted) } } ?? true
    }

    private func isSelected(by filter: InstanceFilter) -> Bool {
        guard filter.isDraining else { return view.isListed || filter.includesUnlisted }
        return view.isDraining && (view.status.isGood || filter.includesUnlisted)
    }

    /// Compares without allocating, because every filter of a watched service is tried on every instance.
    private func equals(_ text: Escaped, _ plain: [UInt8]) -> Bool {
        text.contains(Self.backslash) ? unescaped(text) == plain : text.elementsEqual(plain)
    }

    /// Writes the instance as an `InstanceDocument`.
    func write(showsListed: Bool, into writer: inout ByteWriter) {
        writer.writeRaw("{\"address\":\"")
        writer.writeRaw(address)
        writer.writeRaw(view.isDraining ? "\",\"draining\":true,\"id\":" : "\",\"draining\":false,\"id\":")
        writer.writeJSONStringLossy(view.id)
        writer.writeRaw(",\"lease\":\"")
        if let lease = view.lease { writer.writeHexadecimal(lease.rawValue) } else { writer.writeRaw("none") }
        writer.writeRaw("\",\"metadata\":")
        if metadataObject.isEmpty { writer.writeRaw("{}") } else { writer.writeRaw(metadataObject) }
        writer.writeRaw(",\"port\":")
        writer.writeRaw(port)
        writer.writeRaw(",\"revision\":")
        writer.writeJSONNumber(view.revision.rawValue)
        writer.writeRaw(",\"tags\":")
        if tagsArray.isEmpty { writer.writeRaw("[]") } else { writer.writeRaw(tagsArray) }
        writer.writeRaw(",\"weight\":")
        if weight.isEmpty { writer.writeRaw("1") } else { writer.writeRaw(weight) }
        if showsListed { writer.writeRaw(view.isListed ? ",\"listed\":true" : ",\"listed\":false") }
        if view.isInPanic { writer.writeRaw(",\"panic\":true") }
        view.health?.write(into: &writer)
        guard let zone else { return writer.writeRaw(",\"zone\":null}") }
        writer.writeRaw(",\"zone\":\"")
        writer.writeRaw(zone)
        writer.writeRaw("\"}")
    }

    /// Writes `HOST:PORT`, with brackets around an IPv6 address.
    func writeAuthority(into writer: inout ByteWriter) {
        let isVersion6 = address.contains(UInt8(ascii: ":"))
        if isVersion6 { writer.writeRaw("[") }
        writer.writeRaw(address)
        writer.writeRaw(isVersion6 ? "]:" : ":")
        writer.writeRaw(port)
    }

    /// The strings of an array, or the names and values of an object.
    private func strings(in container: ArraySlice<UInt8>) -> UnfoldSequence<Escaped, JSONScanner> {
        let start = container.isEmpty ? view.document.count : container.startIndex + 1
        return sequence(state: JSONScanner(view.document, at: start)) { scanner in
            _ = scanner.take(",") || scanner.take(":")
            guard let range = try? scanner.rawString() else { return nil }
            return scanner.bytes[range]
        }
    }

    /// - Parameter text: a slice of the document, which follows its quotation mark.
    private func unescaped(_ text: Escaped) -> [UInt8] {
        var scanner = JSONScanner(view.document, at: text.startIndex - 1)
        return (try? scanner.string()) ?? []
    }
}

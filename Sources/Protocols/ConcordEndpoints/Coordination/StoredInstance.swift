import ConcordAPI
import ConcordBytes
package import ConcordModel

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

    private static let quote = UInt8(ascii: "\"")
    private static let backslash = UInt8(ascii: "\\")

    /// Returns `nil` if the document has no address or no port.
    init?(_ view: ServiceInstanceView) {
        self.view = view
        var rest = view.document[...]
        while let name = Self.takeString(&rest) {
            let value = Self.takeValue(&rest)
            if name.elementsEqual("address".utf8) { address = value.dropFirst().dropLast() }
            if name.elementsEqual("port".utf8) { port = value }
            if name.elementsEqual("weight".utf8) { weight = value }
            if name.elementsEqual("tags".utf8) { tagsArray = value }
            if name.elementsEqual("metadata".utf8) { metadataObject = value }
            if name.elementsEqual("zone".utf8) { zone = value.dropFirst().dropLast() }
        }
        if address.isEmpty || port.isEmpty { return nil }
    }

    /// Returns `nil` unless an unfiltered list of the service contains the instance.
    init?(listed view: ServiceInstanceView) {
        guard view.isListed else { return nil }
        self.init(view)
    }

    /// Only Consul's API registers an instance without a port.
    var hasPort: Bool { !port.elementsEqual("0".utf8) }

    var tags: [Escaped] { Array(sequence(state: tagsArray, next: Self.takeString)) }

    var metadata: [(key: [UInt8], value: Escaped)] {
        var (pairs, rest) = ([(key: [UInt8], value: Escaped)](), metadataObject)
        while let key = Self.takeString(&rest), let value = Self.takeString(&rest) {
            pairs.append((Self.unescaped(key), value))
        }
        return pairs
    }

    func matches(_ filter: InstanceFilter) -> Bool {
        isSelected(by: filter)
            && filter.zone.map { wanted in zone.map { Self.equals($0, wanted) } ?? false } ?? true
            && filter.tag.map { wanted in
                sequence(state: tagsArray, next: Self.takeString).contains { Self.equals($0, wanted) }
            } ?? true
    }

    private func isSelected(by filter: InstanceFilter) -> Bool {
        guard filter.isDraining else { return view.isListed || filter.includesUnlisted }
        return view.isDraining && (view.status.isGood || filter.includesUnlisted)
    }

    /// Compares without allocating, because every filter of a watched service is tried on every instance.
    private static func equals(_ text: Escaped, _ plain: [UInt8]) -> Bool {
        text.contains(backslash) ? unescaped(text) == plain : text.elementsEqual(plain)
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

    // MARK: Scanning

    /// Consumes `rest` up to the end of its first string.
    private static func takeString(_ rest: inout ArraySlice<UInt8>) -> Escaped? {
        guard let opening = rest.firstIndex(of: quote) else { return nil }
        var closing = opening + 1
        while closing < rest.endIndex, rest[closing] != quote { closing += rest[closing] == backslash ? 2 : 1 }
        guard closing < rest.endIndex else { return nil }
        defer { rest = rest[(closing + 1)...] }
        return rest[(opening + 1)..<closing]
    }

    /// Consumes the colon and the value that follow a member's name. The value is empty if it is truncated.
    private static func takeValue(_ rest: inout ArraySlice<UInt8>) -> ArraySlice<UInt8> {
        let value = rest.dropFirst()
        var (position, depth, isInString) = (value.startIndex, 0, false)
        while position < value.endIndex {
            switch (value[position], isInString) {
            case (quote, _): isInString.toggle()
            case (backslash, true): position += 1
            case (UInt8(ascii: ","), false) where depth == 0, (UInt8(ascii: "}"), false) where depth == 0:
                rest = value[position...]
                return value[..<position]
            case (UInt8(ascii: "["), false), (UInt8(ascii: "{"), false): depth += 1
            case (UInt8(ascii: "]"), false), (UInt8(ascii: "}"), false): depth -= 1
            default: break
            }
            position += 1
        }
        rest = []
        return []
    }

    private static func unescaped(_ text: Escaped) -> [UInt8] {
        guard text.contains(backslash) else { return Array(text) }
        let array = Array("[\"".utf8) + Array(text) + Array("\"]".utf8)
        return Array((JSONDocument.decodeReply([String].self, from: array)?.first ?? "").utf8)
    }
}

extension ServiceInstanceView {
    /// Where to reach the instance, or `nil` if it is not listed.
    package var listedAddress: (host: ArraySlice<UInt8>, port: UInt16, weight: UInt32)? {
        guard let stored = StoredInstance(listed: self), let port = UInt16(String(decoding: stored.port, as: UTF8.self))
        else { return nil }
        return (stored.address, port, UInt32(String(decoding: stored.weight, as: UTF8.self)) ?? 1)
    }
}

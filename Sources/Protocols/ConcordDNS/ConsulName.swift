package import ConcordConsul

// The names in the domain `consul`.

extension AddressQuery {
    private static var slash: UInt8 { UInt8(ascii: "/") }

    /// The query in the place of a service's label. Those of Consul start with a slash, which no such label has.
    var label: [UInt8] {
        switch self {
        case .label(let label): label
        case .service(let name, let tag): [Self.slash, UInt8(name.count)] + name + tag
        case .node(let name): [Self.slash, 0] + name
        }
    }

    package init(label: [UInt8]) {
        guard label.count > 2, label[0] == Self.slash else {
            self = .label(label)
            return
        }
        let (rest, count) = (label.dropFirst(2), Int(label[1]))
        self = count == 0 ? .node(Array(rest)) : .service(Array(rest.prefix(count)), tag: Array(rest.dropFirst(count)))
    }
}

extension DNSZone {
    static let consulDomain = [Array("consul".utf8)]

    /// Reads the labels before `consul`:
    ///
    ///     [TAG.]NAME.service[.DC]   _NAME._TAG[.service][.DC]   NODE.node[.DC]   HEX.addr[.DC]
    func name(inConsul labels: ArraySlice<[UInt8]>, datacenter: [UInt8]) -> Name {
        func isUnderscored(_ label: [UInt8]) -> Bool { label.count > 1 && label[0] == UInt8(ascii: "_") }
        func joined(_ labels: ArraySlice<[UInt8]>) -> [UInt8] { Array(labels.joined(separator: ".".utf8)) }
        guard !labels.isEmpty else { return .apex }
        var rest = labels.dropLast(labels.last == datacenter ? 1 : 0)
        let kind = rest.last.map { isUnderscored($0) ? "service" : String(decoding: rest.removeLast(), as: UTF8.self) }
        guard ["service", "node", "addr", nil].contains(kind) else { return .unknown }
        guard let first = rest.first, let last = rest.last else { return .transport }
        switch kind {
        case "node": return .consul(.node(joined(rest)))
        case "addr":
            return rest.count == 1 ? DNSService.address(labelled: first).map(Name.address) ?? .unknown : .unknown
        case _ where rest.count == 1 && isUnderscored(last): return .transport
        case _ where rest.count == 2 && isUnderscored(first) && isUnderscored(last):
            let isAny = last.elementsEqual("_tcp".utf8)
            return .consul(.service(Array(first.dropFirst()), tag: isAny ? [] : Array(last.dropFirst())))
        default: return .consul(.service(last, tag: joined(rest.dropLast())))
        }
    }
}

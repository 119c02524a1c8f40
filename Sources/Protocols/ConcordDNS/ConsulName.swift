/// What a name in the domain `consul` asks the catalog for.
package enum ConsulName: Equatable, Sendable {
    /// An empty tag stands for any.
    case service([UInt8], tag: [UInt8])
    case node([UInt8])

    private static let slash = UInt8(ascii: "/")

    /// The name in the place of a service's label. It starts with a slash, which no such label has.
    var label: [UInt8] {
        switch self {
        case .service(let name, let tag): [ConsulName.slash, UInt8(name.count)] + name + tag
        case .node(let name): [ConsulName.slash, 0] + name
        }
    }

    package init?(label: [UInt8]) {
        guard label.count > 2, label[0] == ConsulName.slash else { return nil }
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

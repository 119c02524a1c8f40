import ConcordBytes
import ConcordAPI
import ConcordText

/// The listed instances of a service, without duplicates (RFC 2181 §5) and ready to answer many queries.
package struct DNSService: Sendable {
    enum Host: Hashable {
        /// The 4 or 16 bytes of an IP address.
        case address([UInt8])
        case name([[UInt8]])
    }

    struct Target: Hashable {
        var host: Host
        var port: UInt16
    }

    private(set) var targets: [(target: Target, weight: UInt32)] = []
    private(set) var version4: [[UInt8]] = []
    private(set) var version6: [[UInt8]] = []
    /// The IP addresses by their label in SRV targets.
    private(set) var addresses: [[UInt8]: [UInt8]] = [:]
    /// The hosts that were registered by name.
    private(set) var names: [[[UInt8]]] = []
    /// Whether this is the last known list, which no leader has confirmed.
    package var isStale = false
    private var weightMax: UInt32 = 1

    package init(_ instances: [(host: ArraySlice<UInt8>, port: UInt16, weight: UInt32)]) {
        var seen: Set<Target> = []
        for instance in instances where AddressLiteral.isHost(instance.host) {
            let target = Target(host: DNSService.parse(instance.host), port: instance.port)
            guard seen.insert(target).inserted else { continue }
            // An instance without a port has an address, but no SRV record.
            if instance.port > 0 { targets.append((target, instance.weight)) }
            weightMax = max(weightMax, instance.weight)
            if case .name(let labels) = target.host { names.append(labels) }
            guard case .address(let address) = target.host,
                addresses.updateValue(address, forKey: DNSService.label(of: address)) == nil
            else { continue }
            if address.count == 4 { version4.append(address) } else { version6.append(address) }
        }
    }

    var isEmpty: Bool { names.isEmpty && addresses.isEmpty }

    /// Fits a weight into 16 bits, keeping the proportions. Small weights are multiplied by 256, because HAProxy
    /// divides them by that.
    func scaled(_ weight: UInt32) -> UInt16 {
        UInt16(max(1, weightMax < 256 ? UInt64(weight) * 256 : UInt64(weight) * 65_535 / UInt64(weightMax)))
    }

    static func label(of address: [UInt8]) -> [UInt8] {
        (0..<address.count * 2).map { position in
            let digit = position % 2 == 0 ? address[position / 2] >> 4 : address[position / 2] & 0x0F
            return digit < 10 ? 0x30 + digit : 0x57 + digit
        }
    }

    static func address(labelled label: [UInt8]) -> [UInt8]? {
        let digits = label.compactMap(\.hexadecimalValue)
        guard digits.count == label.count, digits.count == 8 || digits.count == 32 else { return nil }
        return stride(from: 0, to: digits.count, by: 2).map { digits[$0] << 4 | digits[$0 + 1] }
    }

    /// - Parameter text: has passed `AddressLiteral.isHost`.
    static func parse(_ text: ArraySlice<UInt8>) -> Host {
        AddressLiteral.addressBytes(text).map(Host.address)
            ?? .name(text.split(separator: UInt8(ascii: ".")).map(\.lowercased))
    }
}

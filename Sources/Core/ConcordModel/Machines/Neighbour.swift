package import ConcordBytes

/// Another machine, which an agent tries to reach so that it can bear witness. See docs/internals/decisions/0076.
package struct Neighbour: Equatable, Sendable {
    package var name: [UInt8]
    package var address: String
    /// Those of some of its listed instances at that address.
    package var ports: [UInt16]
    /// Set while panic lists the instances of the silent machine.
    package var silence: MachineSilence?

    package init(name: [UInt8], address: String, ports: [UInt16], silentSince: UInt64?) {
        self.name = name
        self.address = address
        self.ports = ports
        silence = silentSince.map { MachineSilence(of: name, since: $0) }
    }
}

/// One spell of a machine's silence.
package struct MachineSilence: Equatable, Sendable {
    package var name: [UInt8]
    /// When its lease ended, on the cluster clock.
    package var since: UInt64
    /// Whether a witness takes its word back, because it reaches the machine again.
    package var isReached = false

    package init(of name: [UInt8], since: UInt64) {
        self.name = name
        self.since = since
    }
}

// See docs/formats.md for the byte layout.

extension [Neighbour] {
    package var encoded: [UInt8] {
        var writer = ByteWriter()
        writer.write(UInt32(count))
        for neighbour in self {
            writer.writeBytes(neighbour.name)
            writer.writeString(neighbour.address)
            writer.write(UInt32(neighbour.ports.count))
            for port in neighbour.ports { writer.write(port) }
            writer.write(optional: neighbour.silence?.since)
        }
        return writer.bytes
    }

    /// Ignores what follows, so that later releases can add to it.
    package init(decoding bytes: [UInt8]) throws(ByteError) {
        self = []
        var reader = ByteReader(bytes)
        for _ in 0..<(try reader.readCount(limit: MachineLimits.neighboursMax, bytesEach: 14)) {
            let (name, address) = (
                try reader.readMachineName(), try reader.readString(limit: MachineLimits.nameBytesMax)
            )
            var ports: [UInt16] = []
            for _ in 0..<(try reader.readCount(limit: MachineLimits.neighbourPortsMax, bytesEach: 2)) {
                ports.append(try reader.readUInt16())
            }
            append(Neighbour(name: name, address: address, ports: ports, silentSince: try reader.readOptionalNumber()))
        }
    }
}

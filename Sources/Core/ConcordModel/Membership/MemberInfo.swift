package import ConcordBytes

/// The information that a member reports about itself in the handshake. It may change when the member restarts.
package struct MemberInfo: Equatable, Sendable {
    /// The member's boot counter at the time of the report. Reports from earlier boots are ignored.
    package var boot: UInt64
    /// `HOST:PORT` of the peer port. It takes precedence over the address in the configuration.
    package var peerAddress: String
    package var clientURL: String
    /// The highest feature level that the member supports and allows.
    package var featureLevel: UInt16
    /// The build version, for display.
    package var build: String

    package init(boot: UInt64, peerAddress: String, clientURL: String, featureLevel: UInt16, build: String) {
        self.boot = boot
        self.peerAddress = peerAddress
        self.clientURL = clientURL
        self.featureLevel = featureLevel
        self.build = build
    }

    /// Returns whether all fields except `boot` are equal.
    package func hasSameContent(as other: MemberInfo) -> Bool {
        var other = other
        other.boot = boot
        return self == other
    }
}

/// Replicates a member's self-reported information. The leader proposes it after receiving the report.
package struct MemberInfoOperation: Equatable, Sendable {
    package var member: UInt128
    package var info: MemberInfo
    /// All that this member knows of, if the state lacks any. Only a log entry carries it, and no message between peers.
    package var ancestors: AncestralAddresses

    package init(member: UInt128, info: MemberInfo, ancestors: AncestralAddresses = AncestralAddresses()) {
        self.member = member
        self.info = info
        self.ancestors = ancestors
    }
}

extension MemberInfo {
    /// The encoded size when all strings are empty.
    package static let encodedBytesMin = 8 + 2 + 3 * 4

    package func encode(into writer: inout ByteWriter) {
        for text in [peerAddress, clientURL, build] {
            precondition(
                text.utf8.count <= ModelLimits.memberTextBytesMax,
                "a member info field is too long to encode")
        }
        writer.write(boot)
        writer.write(featureLevel)
        writer.writeString(peerAddress)
        writer.writeString(clientURL)
        writer.writeString(build)
    }

    package init(decoding reader: inout ByteReader) throws(ByteError) {
        boot = try reader.readUInt64()
        featureLevel = try reader.readUInt16()
        peerAddress = try reader.readString(limit: ModelLimits.memberTextBytesMax)
        clientURL = try reader.readString(limit: ModelLimits.memberTextBytesMax)
        build = try reader.readString(limit: ModelLimits.memberTextBytesMax)
    }
}

extension MemberInfoOperation {
    package func encode(into writer: inout ByteWriter) {
        writer.write(member)
        info.encode(into: &writer)
    }

    package init(decoding reader: inout ByteReader) throws(ByteError) {
        self.init(member: try reader.readUInt128(), info: try MemberInfo(decoding: &reader))
    }
}

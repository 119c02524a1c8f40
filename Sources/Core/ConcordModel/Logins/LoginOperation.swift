import ConcordBytes

/// A change to the login rules, or to the tokens that they make.
package indirect enum LoginOperation: Equatable, Sendable {
    /// What a member has concluded from a web token, which itself never enters the log.
    package struct Admission: Equatable, Sendable {
        package enum Access: Equatable, Sendable {
            /// The caller goes on showing web tokens. Its token lasts at least this long from now.
            case bearer(ttlMilliseconds: UInt64)
            /// The caller gets the secret with this digest, until it logs out.
            case secret(digest: [UInt8])
        }

        package var id: [UInt8]
        /// Those of the rule and of the key that the member has judged by.
        package var ruleMark: UInt128
        package var keyMark: UInt128
        package var access: Access

        package init(id: [UInt8], ruleMark: UInt128, keyMark: UInt128, _ access: Access) {
            self.id = id
            self.ruleMark = ruleMark
            self.keyMark = keyMark
            self.access = access
        }
    }

    case setRule(LoginRule)
    case deleteRule([UInt8])
    /// Gives all rules with this source the keys that a member has found there. Never proposed by a client.
    case learnKeys(KeySource, [LoginKey])
    /// Never proposed by a client.
    case admit(Admission)

    // The log encoding; see docs/formats.md for the byte layout.

    var kindByte: UInt8 {
        switch self {
        case .setRule: 76
        case .deleteRule: 77
        case .learnKeys: 78
        case .admit: 79
        }
    }

    func encode(into writer: inout ByteWriter) {
        switch self {
        case .setRule(let rule): rule.encode(into: &writer)
        case .deleteRule(let name): writer.write(name: name)
        case .learnKeys(let source, let keys):
            source.encode(into: &writer)
            writer.write(keys)
        case .admit(let admission):
            writer.write(name: admission.id)
            writer.write(admission.ruleMark)
            writer.write(admission.keyMark)
            switch admission.access {
            case .bearer(let ttl):
                writer.write(false)
                writer.write(ttl, max: LoginLimits.ttlMillisecondsMax)
            case .secret(let digest):
                writer.write(true)
                writer.write(digest: digest)
            }
        }
    }

    init(kind: UInt8, decoding reader: inout ByteReader) throws(ByteError) {
        switch kind {
        case 76: self = .setRule(try LoginRule(decoding: &reader))
        case 77: self = .deleteRule(try reader.readName())
        case 78: self = .learnKeys(try KeySource(decoding: &reader), try reader.readLoginKeys())
        default:
            let (id, rule, key) = (try reader.readName(), try reader.readUInt128(), try reader.readUInt128())
            let access: Admission.Access =
                try reader.readBool()
                ? .secret(digest: try reader.readDigest())
                : .bearer(ttlMilliseconds: try reader.readUInt64(max: LoginLimits.ttlMillisecondsMax))
            self = .admit(Admission(id: id, ruleMark: rule, keyMark: key, access))
        }
    }
}

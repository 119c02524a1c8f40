package import ConcordModel
import ConcordText

/// The response to `GET /v1/undo`.
package struct UndoPageDocument: Codable, Equatable, Sendable {
    package var revision: UInt64
    package var featureLevel: UInt16
    package var keys: [KeyVersionDocument]
    package var next: String?

    private enum CodingKeys: String, CodingKey {
        case revision, keys, next
        case featureLevel = "feature_level"
    }

    package init(_ page: UndoPage) {
        revision = page.revision.rawValue
        featureLevel = page.featureLevel
        keys = page.keys.map { KeyVersionDocument($0) }
        if page.hasMore, let last = page.keys.last {
            next = String(decoding: Base64URL.encode(last.key.bytes), as: UTF8.self)
        }
    }
}

/// One key of that page. What is zero or false is left out.
package struct KeyVersionDocument: Codable, Equatable, Sendable {
    private struct Entry: Codable, Equatable, Sendable {
        var scheme: String
        var id: String
        var permissions: Int32
    }

    private var key: String?
    private var keyBase64: String?
    private var value: String?
    private var valueBase64: String?
    private var flags: String?
    private var ttlMilliseconds: UInt64?
    private var container: Bool?
    private var acl: [Entry]?
    private var isACLHidden: Bool?
    private var isValueHidden: Bool?
    private var leased: Bool?
    private var createRevision: UInt64
    private var revision: UInt64
    private var bytes: UInt64
    private var nextSequence: UInt64?
    private var sequence: UInt64?

    private enum CodingKeys: String, CodingKey {
        case key, value, flags, container, acl, leased, revision, bytes, sequence
        case keyBase64 = "key_base64"
        case valueBase64 = "value_base64"
        case ttlMilliseconds = "ttl_ms"
        case isACLHidden = "acl_hidden"
        case isValueHidden = "value_hidden"
        case createRevision = "create_revision"
        case nextSequence = "next_sequence"
    }

    init(_ version: KeyVersion) {
        func forms(_ bytes: [UInt8]?) -> (text: String?, base64: String?) {
            guard let bytes else { return (nil, nil) }
            return UTF8Text.isValid(bytes)
                ? (String(decoding: bytes, as: UTF8.self), nil)
                : (nil, String(decoding: Base64.encode(bytes), as: UTF8.self))
        }
        let contents = version.contents
        (key, keyBase64) = forms(KeyPrefix.name(of: version.key))
        (value, valueBase64) = forms(contents.value)
        isValueHidden = version.isValueHidden ? true : nil
        flags = contents.flags == 0 ? nil : "\(contents.flags)"
        ttlMilliseconds = contents.lifetime?.milliseconds
        container = contents.lifetime?.kind == .container ? true : nil
        acl = contents.acl?.entries.map {
            Entry(
                scheme: $0.identity.scheme.name, id: String(decoding: $0.identity.id, as: UTF8.self),
                permissions: Int32(bitPattern: $0.permissions.rawValue))
        }
        isACLHidden = version.isACLUnknown ? true : nil
        leased = version.isLeased ? true : nil
        createRevision = version.createRevision
        revision = version.revision
        bytes = version.bytes
        nextSequence = version.nextSequence == 0 ? nil : version.nextSequence
        sequence = version.sequence == 0 ? nil : version.sequence
    }

    /// `nil` if the document is not valid.
    package var version: KeyVersion? {
        func joined(_ text: String?, _ base64: String?) -> [UInt8]? {
            text.map { Array($0.utf8) } ?? base64.flatMap { Base64.decode(Array($0.utf8)) }
        }
        guard let key = joined(key, keyBase64).flatMap(KeyPrefix.key(named:)), let flags = UInt64(flags ?? "0") else {
            return nil
        }
        var contents = KeyContents(value: joined(value, valueBase64))
        contents.flags = flags
        contents.lifetime = ttlMilliseconds.flatMap {
            NodeLifetime(container == true ? .container : .ttl, milliseconds: $0)
        }
        let entries = acl?.compactMap { entry in
            ACLIdentity.Scheme(name: Array(entry.scheme.utf8)).map {
                ACL.Entry(
                    ACL.Permissions(rawValue: UInt32(bitPattern: entry.permissions)),
                    ACLIdentity($0, Array(entry.id.utf8)))
            }
        }
        contents.acl = entries?.count == acl?.count ? entries.flatMap { ACL($0) } : nil
        var version = KeyVersion(key, contents, createRevision: createRevision, revision: revision)
        version.isACLUnknown = isACLHidden == true || acl != nil && contents.acl == nil
        version.isValueHidden = isValueHidden == true
        version.isLeased = leased == true
        version.bytes = bytes
        version.nextSequence = min(nextSequence ?? 0, UndoLimits.sequenceMax)
        version.sequence = sequence ?? 0
        return version
    }
}

/// The response to `GET /v1/undo/room`.
package struct UndoRoomDocument: Codable, Equatable, Sendable {
    private struct Limit: Codable, Equatable, Sendable {
        var prefix: String?
        var keys: Int64?
        var bytes: Int64?
    }

    private var left: [Limit]
    package var stepsMax: UInt64

    private enum CodingKeys: String, CodingKey {
        case left
        case stepsMax = "steps_max"
    }

    package init(_ rooms: [UndoRoom], changesMax: UInt64) {
        left = rooms.map { Limit(prefix: $0.prefix?.text, keys: $0.keys, bytes: $0.bytes) }
        stepsMax = min(changesMax, UInt64(ModelLimits.stepsPerCommandMax))
    }

    package var rooms: [UndoRoom] {
        left.map { UndoRoom($0.prefix.flatMap { KeyPrefix(text: Array($0.utf8)) }, keys: $0.keys, bytes: $0.bytes) }
    }
}

/// The response to `POST /v1/undo`.
package struct UndoDocument: Codable, Equatable, Sendable {
    package var revision: UInt64

    package init(revision: UInt64) { self.revision = revision }
}

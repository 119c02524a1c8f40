import ConcordBytes

// The log encoding of the ZooKeeper front end's operations; see docs/formats.md for the byte layout.

extension ZooKeeperOperation {
    var kindByte: UInt8 {
        switch self {
        case .openSession: 49
        case .resumeSession: 50
        case .closeSession: 51
        case .write: 52
        case .importNodes: 53
        case .raiseRevision: 24
        }
    }

    func encodeBody(into writer: inout ByteWriter) {
        precondition(stepsCount <= ZNodeLimits.stepsPerMultiMax, "too many steps to encode")
        writer.write(UInt16(0))
        switch self {
        case .openSession(let ttlMilliseconds, let digest):
            writer.write(ttlMilliseconds)
            writer.write(passwordDigest: digest)
        case .resumeSession(let session, let digest):
            writer.write(session.rawValue)
            writer.write(passwordDigest: digest)
        case .closeSession(let attachment): attachment.encode(into: &writer)
        case .write(let write): write.encode(into: &writer)
        case .importNodes(let nodes, let overwrites):
            precondition(nodes.count <= ModelLimits.stepsPerCommandMax, "too many nodes to encode")
            writer.write(overwrites)
            writer.write(UInt32(nodes.count))
            for node in nodes { node.encode(into: &writer) }
        case .raiseRevision(let revision): writer.write(revision.rawValue)
        }
    }

    init(kind: UInt8, decoding reader: inout ByteReader) throws(ByteError) {
        _ = try Operation.readFlags(&reader, known: 0)
        switch kind {
        case 49, 50:
            let number = try reader.readUInt64()
            let digest = try reader.readBytes(count: ZNodeLimits.passwordDigestBytes)
            self =
                kind == 49
                ? .openSession(ttlMilliseconds: number, passwordDigest: digest)
                : .resumeSession(LeaseID(number), passwordDigest: digest)
        case 51: self = .closeSession(try SessionAttachment(decoding: &reader))
        case 52: self = .write(try SessionWrite(decoding: &reader))
        case 53:
            let overwrites = try reader.readBool()
            var nodes: [ImportedNode] = []
            for _ in 0..<(try reader.readCount(limit: ModelLimits.stepsPerCommandMax, bytesEach: 42)) {
                nodes.append(try ImportedNode(decoding: &reader))
            }
            self = .importNodes(nodes, overwrites: overwrites)
        case 24:
            let revision = try reader.readUInt64()
            guard revision <= ZNodeLimits.raisedRevisionMax else { throw .invalid }
            self = .raiseRevision(Revision(revision))
        default: throw .invalid
        }
    }
}

extension SessionAttachment {
    fileprivate func encode(into writer: inout ByteWriter) {
        writer.write(session.rawValue)
        writer.write(number)
    }

    fileprivate init(decoding reader: inout ByteReader) throws(ByteError) {
        self.init(session: LeaseID(try reader.readUInt64()), number: try reader.readUInt64())
    }
}

extension SessionWrite {
    fileprivate func encode(into writer: inout ByteWriter) {
        precondition(
            identities.count <= ZNodeLimits.identitiesMax && requests.count <= ModelLimits.stepsPerCommandMax
                && identities.allSatisfy { $0.id.count <= ZNodeLimits.aclBytesMax },
            "a session's write is too large to encode")
        attachment.encode(into: &writer)
        writer.write(UInt32(identities.count))
        for identity in identities { identity.encode(into: &writer) }
        writer.write(UInt32(requests.count))
        for steps in requests {
            writer.write(UInt32(steps.count))
            for step in steps { step.encode(into: &writer) }
        }
    }

    fileprivate init(decoding reader: inout ByteReader) throws(ByteError) {
        self.init(attachment: try SessionAttachment(decoding: &reader), identities: [], requests: [])
        for _ in 0..<(try reader.readCount(limit: ZNodeLimits.identitiesMax, bytesEach: 5)) {
            identities.append(try ACLIdentity(decoding: &reader))
        }
        var stepsLeft = ZNodeLimits.stepsPerMultiMax
        for _ in 0..<(try reader.readCount(limit: ModelLimits.stepsPerCommandMax, bytesEach: 4)) {
            var steps: [ZNodeStep] = []
            for _ in 0..<(try reader.readCount(limit: stepsLeft, bytesEach: 5)) {
                steps.append(try ZNodeStep(decoding: &reader))
            }
            stepsLeft -= steps.count
            requests.append(steps)
        }
    }
}

extension ZNodeStep {
    fileprivate func encode(into writer: inout ByteWriter) {
        func begin(_ kind: UInt8, _ key: Key, version: Int32? = nil) {
            writer.write(kind)
            writer.write(key: key)
            if let version { writer.write(UInt32(bitPattern: version)) }
        }
        switch self {
        case .create(let node):
            begin(1, node.key)
            writer.write(optionalValue: node.value)
            writer.writeBytes(node.acl.bytes)
            writer.write(node.isSequential)
            writer.write(node.isEphemeral)
            NodeLifetime.encode(node.lifetime, into: &writer)
        case .delete(let key, let version): begin(2, key, version: version)
        case .setValue(let key, let value, let version):
            begin(3, key, version: version)
            writer.write(optionalValue: value)
        case .setACL(let key, let acl, let version):
            begin(4, key, version: version)
            writer.writeBytes(acl.bytes)
        case .check(let key, let version): begin(5, key, version: version)
        case .fail(let error):
            writer.write(UInt8(6))
            writer.write(UInt32(bitPattern: error.rawValue))
        case .failToCreate(let parent): begin(7, parent)
        }
    }

    fileprivate init(decoding reader: inout ByteReader) throws(ByteError) {
        switch try reader.readUInt8() {
        case 1:
            self = .create(
                ZNodeCreation(
                    key: try reader.readKey(), value: try reader.readOptionalValue(), acl: try ACL(decoding: &reader),
                    isSequential: try reader.readBool(), isEphemeral: try reader.readBool(),
                    lifetime: try NodeLifetime.decode(&reader)))
        case 2: self = .delete(try reader.readKey(), version: try reader.readInt32())
        case 3:
            let key = try reader.readKey()
            let version = try reader.readInt32()
            self = .setValue(key, try reader.readOptionalValue(), version: version)
        case 4:
            let key = try reader.readKey()
            let version = try reader.readInt32()
            self = .setACL(key, try ACL(decoding: &reader), version: version)
        case 5: self = .check(try reader.readKey(), version: try reader.readInt32())
        case 6:
            guard let error = ZooKeeperError(rawValue: try reader.readInt32()) else { throw .invalid }
            self = .fail(error)
        case 7: self = .failToCreate(parent: try reader.readKey())
        default: throw .invalid
        }
    }
}

extension ImportedNode {
    fileprivate func encode(into writer: inout ByteWriter) {
        precondition(nextSequence <= ZNodeLimits.importedSequenceMax, "an imported sequence number is out of range")
        writer.write(key: key)
        writer.write(optionalValue: value)
        writer.writeBytes(acl.bytes)
        NodeLifetime.encode(lifetime, into: &writer)
        writer.write(createdAt)
        writer.write(modifiedAt)
        writer.write(UInt32(bitPattern: version))
        writer.write(UInt32(bitPattern: aclVersion))
        writer.write(nextSequence)
    }

    fileprivate init(decoding reader: inout ByteReader) throws(ByteError) {
        self.init(key: try reader.readKey(), value: try reader.readOptionalValue())
        acl = try ACL(decoding: &reader)
        lifetime = try NodeLifetime.decode(&reader)
        createdAt = try reader.readUInt64()
        modifiedAt = try reader.readUInt64()
        version = try reader.readInt32()
        aclVersion = try reader.readInt32()
        nextSequence = try reader.readUInt64()
        guard nextSequence <= ZNodeLimits.importedSequenceMax else { throw .invalid }
    }
}

extension ByteReader {
    fileprivate mutating func readInt32() throws(ByteError) -> Int32 { Int32(bitPattern: try readUInt32()) }

    fileprivate mutating func readOptionalValue() throws(ByteError) -> [UInt8]? {
        try readBool() ? try readBytes(limit: ModelLimits.valueBytesMax) : nil
    }
}

extension ByteWriter {
    fileprivate mutating func write(optionalValue value: [UInt8]?) {
        write(value != nil)
        if let value { write(value: value) }
    }

    fileprivate mutating func write(passwordDigest digest: [UInt8]) {
        precondition(digest.count == ZNodeLimits.passwordDigestBytes, "a password's digest has the wrong size")
        writeRaw(digest)
    }
}

package import ConcordBytes

// The encoding of Consul's operations; see docs/formats.md for the byte layout. The front end refuses what the decoder
// would.

extension ConsulOperation {
    var kindByte: UInt8 {
        switch self {
        case .transaction: 90
        case .createSession: 91
        case .destroySession: 92
        case .register: 93
        case .deregister: 94
        case .maintain: 95
        }
    }

    func encodeBody(into writer: inout ByteWriter) {
        // The flag says that a machine follows a session or a registration.
        writer.write(UInt16(hasMachine ? 1 : 0))
        switch self {
        case .transaction(let steps):
            precondition(steps.count <= ConsulLimits.stepsMax, "too many steps to encode")
            writer.write(UInt32(steps.count))
            for step in steps { step.encode(into: &writer) }
        case .createSession(let session):
            session.encode(into: &writer)
            if let machine = session.machine { writer.write(machine, limit: MachineLimits.nameBytesMax) }
        case .destroySession(let id): id.encode(into: &writer)
        case .register(let registration):
            registration.encode(into: &writer)
            registration.machine?.encode(into: &writer)
        case .deregister(let node, let part):
            writer.write(consulName: node)
            switch part {
            case nil: writer.write(UInt8(0))
            case .service(let name), .check(let name):
                writer.write(UInt8(part == .check(name) ? 2 : 1))
                writer.write(consulName: name)
            }
        case .maintain(let node, let serviceID, let reason):
            writer.write(consulName: node)
            writer.write(optional: serviceID) { $0.write(consulName: $1) }
            writer.write(optional: reason) { $0.write($1, limit: ConsulLimits.textBytesMax) }
        }
    }

    init(kind: UInt8, decoding reader: inout ByteReader) throws(ByteError) {
        let hasMachine = try Operation.readFlags(&reader, known: kind == 91 || kind == 93 ? 1 : 0) == 1
        switch kind {
        case 90:
            var steps: [ConsulStep] = []
            for _ in 0..<(try reader.readCount(limit: ConsulLimits.stepsMax, bytesEach: 26)) {
                steps.append(try ConsulStep(decoding: &reader))
            }
            self = .transaction(steps)
        case 91:
            var session = try ConsulSession(decoding: &reader)
            if hasMachine { session.machine = try reader.readMachineName() }
            self = .createSession(session)
        case 92: self = .destroySession(try ConsulSessionID(decoding: &reader))
        case 93:
            var registration = try ConsulRegistration(decoding: &reader)
            if hasMachine { registration.machine = try MachineClaim(decoding: &reader) }
            self = .register(registration)
        case 94:
            let node = try reader.readConsulName()
            switch try reader.readUInt8() {
            case 0: self = .deregister(node: node, nil)
            case 1: self = .deregister(node: node, .service(id: try reader.readConsulName()))
            case 2: self = .deregister(node: node, .check(try reader.readConsulName()))
            default: throw .invalid
            }
        case 95:
            self = .maintain(
                node: try reader.readConsulName(), serviceID: try reader.readBool() ? try reader.readConsulName() : nil,
                reason: try reader.readOptionalBytes(limit: ConsulLimits.textBytesMax))
        default: throw .invalid
        }
    }
}

extension ConsulStep {
    fileprivate func encode(into writer: inout ByteWriter) {
        precondition(!key.isEmpty || verb == .deleteTree, "an empty key cannot be encoded")
        writer.write(verb.rawValue)
        writer.write(key, limit: ConsulLimits.keyBytesMax)
        writer.write(value, limit: ConsulLimits.valueBytesMax)
        writer.write(flags)
        writer.write(index)
        writer.write(optional: session) { $1.encode(into: &$0) }
    }

    fileprivate init(decoding reader: inout ByteReader) throws(ByteError) {
        guard let verb = Verb(rawValue: try reader.readUInt8()) else { throw .invalid }
        self.init(
            verb, try reader.readBytes(limit: ConsulLimits.keyBytesMax),
            value: try reader.readBytes(limit: ConsulLimits.valueBytesMax), flags: try reader.readUInt64(),
            index: try reader.readUInt64(), session: try reader.readBool() ? try .init(decoding: &reader) : nil)
        guard !key.isEmpty || verb == .deleteTree else { throw .invalid }
    }
}

extension ConsulSessionID {
    fileprivate func encode(into writer: inout ByteWriter) {
        writer.write(lease.rawValue)
        writer.write(secret)
    }

    fileprivate init(decoding reader: inout ByteReader) throws(ByteError) {
        self.init(lease: LeaseID(try reader.readUInt64()), secret: try reader.readUInt64())
    }
}

extension ConsulSession {
    package func encode(into writer: inout ByteWriter) {
        precondition(lockDelayMilliseconds <= ConsulLimits.lockDelayMillisecondsMax, "a lock delay cannot be encoded")
        writer.write(secret)
        writer.write(leaseMilliseconds)
        writer.write(lockDelayMilliseconds)
        writer.write(deletesKeys)
        writer.write(document, limit: ConsulLimits.documentBytesMax)
    }

    package init(decoding reader: inout ByteReader) throws(ByteError) {
        self.init(
            secret: try reader.readUInt64(), leaseMilliseconds: try reader.readUInt64(),
            lockDelayMilliseconds: try reader.readUInt64(), deletesKeys: try reader.readBool(),
            document: try reader.readBytes(limit: ConsulLimits.documentBytesMax))
        guard lockDelayMilliseconds <= ConsulLimits.lockDelayMillisecondsMax else { throw .tooLong }
    }
}

extension ConsulRegistration {
    fileprivate func encode(into writer: inout ByteWriter) {
        precondition(checks.count <= HealthLimits.checksPerInstanceMax, "too many checks to encode")
        writer.write(consulName: node)
        writer.write(optional: nodeDocument) { $0.write($1, limit: ConsulLimits.documentBytesMax) }
        writer.write(optional: serviceID) { $0.write(consulName: $1) }
        writer.write(optional: instance) { writer, instance in
            instance.name.encode(into: &writer)
            writer.write(instance.document, limit: ConsulLimits.documentBytesMax)
        }
        writer.write(UInt32(checks.count))
        for check in checks { check.encode(into: &writer) }
        writer.write(replacesChecks)
        writer.write(optional: fallback) { $1.encode(into: &$0) }
        writer.write(optional: removeAfterMilliseconds)
    }

    fileprivate init(decoding reader: inout ByteReader) throws(ByteError) {
        self.init(node: try reader.readConsulName())
        nodeDocument = try reader.readOptionalBytes(limit: ConsulLimits.documentBytesMax)
        if try reader.readBool() { serviceID = try reader.readConsulName() }
        if try reader.readBool() {
            instance = Instance(
                try ServiceInstanceKey(decoding: &reader),
                document: try reader.readBytes(limit: ConsulLimits.documentBytesMax))
        }
        for _ in 0..<(try reader.readCount(limit: HealthLimits.checksPerInstanceMax, bytesEach: 6)) {
            checks.append(try CheckDefinition(decoding: &reader))
        }
        replacesChecks = try reader.readBool()
        if try reader.readBool() { fallback = try CheckDefinition(decoding: &reader) }
        removeAfterMilliseconds = try reader.readOptionalNumber()
    }
}

extension ConsulOrigin {
    func encode(into writer: inout ByteWriter) {
        writer.write(consulName: node)
        writer.write(consulName: serviceID)
        writer.write(optional: maintenance) { $0.write($1, limit: ConsulLimits.textBytesMax) }
    }

    init(decoding reader: inout ByteReader) throws(ByteError) {
        self.init(
            node: try reader.readConsulName(), serviceID: try reader.readConsulName(),
            maintenance: try reader.readOptionalBytes(limit: ConsulLimits.textBytesMax))
    }
}

extension ConsulLimits {
    /// Whether the bytes can name a node or a part of one. A zero would be mistaken for the end of the name in an index.
    package static func isName(_ name: [UInt8]) -> Bool { (1...textBytesMax).contains(name.count) && !name.contains(0) }
}

extension ByteWriter {
    fileprivate mutating func write(consulName name: [UInt8]) {
        precondition(ConsulLimits.isName(name), "a name cannot be encoded")
        writeBytes(name)
    }

    mutating func write(_ bytes: [UInt8], limit: Int) {
        precondition(bytes.count <= limit, "the bytes are too many to encode")
        writeBytes(bytes)
    }

    package mutating func write<Value>(optional value: Value?, _ encode: (inout ByteWriter, Value) -> Void) {
        write(value != nil)
        if let value { encode(&self, value) }
    }
}

extension ByteReader {
    fileprivate mutating func readConsulName() throws(ByteError) -> [UInt8] {
        let name = try readBytes(limit: ConsulLimits.textBytesMax)
        guard ConsulLimits.isName(name) else { throw .invalid }
        return name
    }

    package mutating func readOptionalBytes(limit: Int) throws(ByteError) -> [UInt8]? {
        try readBool() ? try readBytes(limit: limit) : nil
    }
}

import ConcordAPI
import ConcordBytes
import ConcordModel

/// The body of `PUT /v1/txn`.
struct TransactionBody: Sendable {
    private(set) var steps: [ConsulStep] = []
    /// The session of each step as the client wrote it, for messages.
    private var sessions: [[UInt8]] = []
    /// Whether the client has asked for a write, which decides the form of the reply.
    private(set) var hasWrites = false
    /// The errors of the steps that lack a key or a known verb, by their positions.
    private var faults: [Int: String] = [:]

    private static let lacksKey = "Must provide key"

    /// A malformed write has become a check, which takes only the right to read and so must not reach the log.
    var needsLog: Bool { steps.contains(where: \.verb.isWrite) }

    init(_ json: GoJSON) throws(ConsulReply) {
        let operations = try Fields(["body": json]).list("body")
        for operation in operations {
            let kinds = try Fields(operation, named: "an operation")
            guard !kinds["KV"].isNull else {
                guard ["Node", "Service", "Check"].allSatisfy({ kinds[$0].isNull }) else {
                    throw .unsupported("catalog steps in transactions")
                }
                continue
            }
            let fields = try Fields(kinds["KV"], named: "KV")
            let name = try fields.bytes("Verb")
            let verb = ConsulStep.Verb.allCases.first { $0.name.utf8.elementsEqual(name) }
            let step = try TransactionBody.step(verb ?? .get, fields)
            if verb == nil { faults[steps.count] = "unknown KV verb \(name.quoted)" }
            if step.key.isEmpty, verb != .deleteTree { faults[steps.count] = TransactionBody.lacksKey }
            // No key has the index 0, so this step fails, and the failures of the others are still found.
            let failing = ConsulStep(.checkIndex, step.key.isEmpty ? [0] : step.key, index: 0)
            steps.append(faults[steps.count] == nil ? step : failing)
            sessions.append(try fields.bytes("Session"))
            hasWrites = hasWrites || step.verb.isWrite
        }
        guard operations.count <= ConsulLimits.stepsMax else {
            throw ConsulReply(
                413, "Transaction contains too many operations (\(operations.count) > \(ConsulLimits.stepsMax))")
        }
    }

    private static func step(_ verb: ConsulStep.Verb, _ fields: Fields) throws(ConsulReply) -> ConsulStep {
        guard let value = Base64.decode(try fields.bytes("Value")) else {
            throw ConsulReply(400, "Failed to parse body: a Value is not Base64")
        }
        guard !fields.isSet("Namespace") else { throw .unsupported("namespaces") }
        try checkSize(ofKey: try fields.bytes("Key"))
        return ConsulStep(
            verb, try fields.bytes("Key"), value: value, flags: try fields.number("Flags"),
            index: try fields.number("Index"), session: ConsulSessionID(naming: try fields.bytes("Session")))
    }

    static func checkSize(ofKey key: [UInt8]) throws(ConsulReply) {
        guard key.count > ConsulLimits.keyBytesMax else { return }
        throw ConsulReply(413, "Key(\(key.count) bytes) too large, max size: \(ConsulLimits.keyBytesMax) bytes")
    }

    func reply(_ result: ConsulResult) -> ConsulReply {
        switch result {
        case .failures(let failures):
            // Consul looks for missing keys together with the lock delays, and then reports nothing else.
            let withoutKey = faults.filter { $0.value == TransactionBody.lacksKey }.map {
                (step: $0.key, text: $0.value)
            }
            let others = failures.filter { withoutKey.isEmpty || $0.reason == .lockDelay }.map { failure in
                let text = failure.reason.text(for: steps[failure.step], session: sessions[failure.step])
                return (step: failure.step, text: faults[failure.step] ?? text)
            }
            return reply(errors: (withoutKey + others).sorted { $0.step < $1.step })
        case .entries(let entries) where result.bytes <= ConsulCallLimits.replyBytesMax:
            var writer = ByteWriter()
            writer.writeRaw(#"{"Results":"#)
            writer.writeList(entries) { writer, entry in
                guard writer.makeRoomInReply() else { return }
                writer.writeRaw(#"{"KV":"#)
                entry.write(into: &writer)
                writer.writeRaw("}")
            }
            writer.writeRaw(",")
            writer.writeRaw(ending(errors: .null).encoded.dropFirst())
            return writer.count <= ConsulCallLimits.replyBytesMax ? ConsulReply(json: writer.bytes) : tooLarge
        case .entries, .tooLarge: return tooLarge
        }
    }

    var lacksMemory: ConsulReply {
        ConsulReply(500, "the transaction has run, but the member has no memory for what its reads return")
    }

    private var tooLarge: ConsulReply {
        hasWrites ? ConsulReply(500, "the transaction has run, but its reads return too much") : .replyTooLarge
    }

    private func reply(errors: [(step: Int, text: String)]) -> ConsulReply {
        let list = GoJSON.array(errors.map { ["OpIndex": GoJSON($0.step), "What": GoJSON($0.text)] })
        return ConsulReply(.object([("Results", .null)] + ending(errors: list).members), status: 409)
    }

    private func ending(errors: GoJSON) -> GoJSON {
        guard !hasWrites else { return ["Errors": errors] }
        return ["Errors": errors, "Index": 0, "LastContact": 0, "KnownLeader": .bool(true), "ConsistencyLevel": ""]
    }
}

extension ConsulResult {
    var entriesCount: Int { if case .entries(let entries) = self { entries.count } else { 0 } }

    /// About the size of the reply.
    var bytes: Int {
        guard case .entries(let entries) = self else { return 0 }
        return entries.reduce(0) { $0 + 128 + $1.key.count + $1.value.count * 4 / 3 }
    }
}

extension ConsulEntry {
    func write(into writer: inout ByteWriter) {
        writer.writeRaw(#"{"LockIndex":"#)
        writer.writeDecimal(lockIndex)
        writer.writeRaw(#","Key":"#)
        writer.writeJSONStringLossy(Array(key))
        writer.writeRaw(#","Flags":"#)
        writer.writeDecimal(flags)
        writer.writeRaw(value.isEmpty ? #","Value":null"# : #","Value":""#)
        if !value.isEmpty {
            writer.writeBase64(value)
            writer.write(UInt8(ascii: "\""))
        }
        if let session { writer.bytes += #","Session":"\#(session.text)""#.utf8 }
        writer.writeRaw(#","CreateIndex":"#)
        writer.writeDecimal(createIndex)
        writer.writeRaw(#","ModifyIndex":"#)
        writer.writeDecimal(modifyIndex)
        writer.write(UInt8(ascii: "}"))
    }
}

extension ConsulFailure.Reason {
    /// Consul's own words, some of which clients look for.
    func text(for step: ConsulStep, session: [UInt8]) -> String {
        let key = "key \(step.key.quoted)"
        return switch self {
        case .staleIndex: "failed to \(step.verb == .cas ? "set" : "delete") \(key), index is stale"
        case .heldByOther: "failed to lock \(key), lock is already held"
        case .notHeld: "failed to unlock \(key), lock isn't held, or is held by another session"
        case .lockDelay: "failed to lock \(key) due to lock delay"
        case .noSession: "missing session"
        case .invalidSession: "invalid session \(session.quoted)"
        case .missing where step.verb == .get: "\(key) doesn't exist"
        case .missing: "failed to check \(step.verb == .checkIndex ? "index" : "session"), \(key) doesn't exist"
        case .exists: "\(key) exists"
        case .otherSession(let holder):
            "failed session check for \(key), current session \"\(holder?.text ?? "")\" != \(session.quoted)"
        case .otherIndex(let index): "failed index check for \(key), current modify index \(index) != \(step.index)"
        }
    }
}

import ConcordAPI
import ConcordBytes
import ConcordHTTP
import ConcordModel
import ConcordReplica
import ConcordText

/// A request's parsed query string. Unknown and repeated parameters are rejected.
struct QueryParameters {
    private(set) var present: ParameterSet = []
    /// The boolean parameters that are true, written as `?raw` or `?raw=true`.
    private(set) var flags: ParameterSet = []
    private(set) var revision: Revision?
    private(set) var minRevision = Revision.zero
    private(set) var consistency = ReadConsistency.linearizable
    private(set) var limit: Int?
    private(set) var batch: UInt32?
    private(set) var next: [UInt8]?
    private(set) var sequential: [UInt8]?
    /// The `lease`, `ttl` and `container` parameters of a write.
    private(set) var owner = NodeOwner.unspecified
    private var lifetime = LifetimeOptions()
    /// The `ttl` of an eviction, or the `time_ms` of a history. Every request copies this value, so they share a field.
    private(set) var milliseconds: UInt64?
    private(set) var waitMilliseconds: UInt64?
    private(set) var after: Revision?
    private(set) var token: Revision?
    private(set) var prefix: [UInt8]?
    private(set) var tag: [UInt8]?
    private(set) var zone: [UInt8]?
    private(set) var format: [UInt8]?
    private(set) var path: [UInt8]?
    private(set) var scope: [UInt8]?
    private(set) var from: Revision?
    /// The `from` parameter of a topic.
    private(set) var cursor = TopicCursor.oldest
    private(set) var progressMilliseconds: UInt64?
    private(set) var timeoutMilliseconds: UInt64 = EndpointLimits.timeoutMillisecondsDefault

    static let none = QueryParameters()

    private init() {}

    init(_ query: ArraySlice<UInt8>, endpoint: Endpoint) throws(Problem) {
        guard !query.isEmpty else { return }
        var start = query.startIndex
        while start <= query.endIndex {
            let end = query[start...].firstIndex(of: UInt8(ascii: "&")) ?? query.endIndex
            try read(query[start..<end], endpoint: endpoint)
            start = end + 1
        }
        owner = try lifetime.applied(to: owner)
    }

    private mutating func read(_ piece: ArraySlice<UInt8>, endpoint: Endpoint) throws(Problem) {
        let equals = piece.firstIndex(of: UInt8(ascii: "="))
        let name = try QueryParameters.decode(piece[..<(equals ?? piece.endIndex)])
        guard let parameter = Parameter.allCases.first(where: { name.equals($0.name) }) else {
            throw QueryParameters.unknown(name, endpoint: endpoint)
        }
        let member = ParameterSet(parameter)
        guard endpoint.parameters.contains(member) else {
            throw QueryParameters.misplaced(parameter, endpoint: endpoint)
        }
        guard !present.contains(member) else {
            throw Problem(.invalidRequest, "the parameter \(parameter.name) is repeated; send it once")
        }
        present.insert(member)
        let value = try equals.map { equals throws(Problem) in try QueryParameters.decode(piece[(equals + 1)...]) }
        if parameter == .from, endpoint.resource == .topic { return try setCursor(value ?? []) }
        if parameter == .ttl, endpoint.resource == .eviction { return try setEviction(value ?? []) }
        if parameter == .from, endpoint.resource == .machine { return }
        try set(parameter, value)
    }

    /// Reads a parameter of a machine from a query that has been accepted. Fields for these would slow every request.
    static func value(of parameter: Parameter, in query: ArraySlice<UInt8>) throws(Problem) -> ArraySlice<UInt8>? {
        for piece in query.split(separator: UInt8(ascii: "&")) {
            let name = piece.prefix { $0 != UInt8(ascii: "=") }
            if try decode(name).equals(parameter.name) { return try decode(piece.dropFirst(name.count + 1)) }
        }
        return nil
    }

    private mutating func set(_ parameter: Parameter, _ value: ArraySlice<UInt8>?) throws(Problem) {
        switch parameter {
        case .raw, .children, .values, .recursive, .count, .parents, .directory, .draining, .watch, .initial, .history,
            .follow, .all, .changes, .acls, .neighbours:
            if try QueryParameters.flag(value, parameter) { flags.insert(ParameterSet(parameter)) }
        case .batch:
            try setBatch(value)
        case .revision:
            let number = try QueryParameters.number(value, parameter)
            guard number > 0 else { throw QueryParameters.malformed(parameter, "a revision of at least 1") }
            revision = Revision(number)
        case .minRevision:
            minRevision = Revision(try QueryParameters.number(value, parameter))
        case .consistency:
            guard let value, value.equals("local") || value.equals("linearizable") else {
                throw QueryParameters.malformed(parameter, "local or linearizable")
            }
            consistency = value.equals("local") ? .local : .linearizable
        case .limit:
            limit = Int(clamping: try QueryParameters.number(value, parameter))
        case .next:
            guard let value, !value.isEmpty else { throw QueryParameters.malformed(parameter, "the cursor of a page") }
            next = [UInt8](value)
        case .sequential:
            sequential = [UInt8](value ?? [])
        case .timeout:
            try setTimeout(value)
        case .lease: try setLease(value)
        case .wait: try setWait(value)
        case .after: after = Revision(try QueryParameters.number(value, parameter))
        case .token: token = Revision(try QueryParameters.number(value, parameter))
        case .time: milliseconds = try QueryParameters.number(value, parameter)
        case .prefix: prefix = [UInt8](value ?? [])
        case .tag: tag = [UInt8](value ?? [])
        case .zone: zone = [UInt8](value ?? [])
        case .format: format = [UInt8](value ?? [])
        case .path: path = [UInt8](value ?? [])
        case .scope: scope = [UInt8](value ?? [])
        case .from:
            let number = try QueryParameters.number(value, parameter)
            guard number > 0 else { throw QueryParameters.malformed(parameter, "a revision of at least 1") }
            from = Revision(number)
        case .progress:
            guard let value, let milliseconds = DurationText.milliseconds(value),
                EndpointLimits.progressRange.contains(milliseconds)
            else { throw QueryParameters.malformed(parameter, "a duration from 100ms to 10s") }
            progressMilliseconds = milliseconds
        case .ttl: try lifetime.setTTL(value ?? [])
        case .container: lifetime.isContainer = try QueryParameters.flag(value, parameter)
        case .address, .ttlMilliseconds, .id, .boot, .departure: break
        case .kind:
            throw QueryParameters.malformed(parameter, "omitted: it is not supported yet")
        }
    }

    private mutating func setCursor(_ value: ArraySlice<UInt8>) throws(Problem) {
        if let offset = DecimalDigits.number(value), (1..<DecimalDigits.limit).contains(offset) {
            cursor = .offset(offset)
        } else if value.equals("next") {
            cursor = .next
        } else if !value.equals("oldest") {
            throw QueryParameters.malformed(.from, "an offset of at least 1, oldest or next")
        }
    }

    private mutating func setTimeout(_ value: ArraySlice<UInt8>?) throws(Problem) {
        guard let value, let milliseconds = DurationText.milliseconds(value) else {
            throw QueryParameters.malformed(.timeout, "a number and a unit, such as 250ms or 2s")
        }
        guard EndpointLimits.timeoutMilliseconds.contains(milliseconds) else {
            throw QueryParameters.malformed(.timeout, "from 1ms to 60s")
        }
        timeoutMilliseconds = milliseconds
    }

    private mutating func setLease(_ value: ArraySlice<UInt8>?) throws(Problem) {
        guard let value else { throw QueryParameters.malformed(.lease, "a lease's id, or none") }
        if value.equals("none") {
            owner = .permanent
        } else {
            owner = .lease(try LeaseID(value))
        }
    }

    private mutating func setEviction(_ value: ArraySlice<UInt8>) throws(Problem) {
        guard let milliseconds = DurationText.milliseconds(value),
            (1...ModelLimits.leaseTTLMillisecondsMax).contains(milliseconds)
        else { throw QueryParameters.malformed(.ttl, "a duration from 1ms to 24h") }
        self.milliseconds = milliseconds
    }

    private mutating func setWait(_ value: ArraySlice<UInt8>?) throws(Problem) {
        guard let value, let milliseconds = DurationText.milliseconds(value),
            milliseconds <= EndpointLimits.waitMillisecondsMax
        else { throw QueryParameters.malformed(.wait, "a duration up to 5m, such as 30s") }
        waitMilliseconds = milliseconds
    }

    private mutating func setBatch(_ value: ArraySlice<UInt8>?) throws(Problem) {
        guard let value, let first = value.first, first.isASCIIDigit else {
            if try QueryParameters.flag(value, .batch) { batch = EndpointLimits.batchNodesMax }
            return
        }
        let number = try QueryParameters.number(value, .batch)
        guard number >= 1 && number <= UInt64(EndpointLimits.batchNodesMax) else {
            throw QueryParameters.malformed(.batch, "from 1 to \(EndpointLimits.batchNodesMax)")
        }
        batch = UInt32(number)
    }

    /// Returns the last path of the previous page. The page after a path outside the prefix would depend on names that
    /// the caller may not see.
    func cursor(within prefix: Key) throws(Problem) -> Key? {
        guard let next else { return nil }
        guard let key = Base64URL.decode(next[...]).map({ Key($0) }), key == prefix || key.isBelow(prefix) else {
            throw Problem(.invalidRequest, "next is not a cursor of this listing")
        }
        return key
    }

    // MARK: Values

    private static func flag(_ value: ArraySlice<UInt8>?, _ parameter: Parameter) throws(Problem) -> Bool {
        // The libraries of Python and JavaScript write `raw=`, or `raw=True`.
        guard let word = value?.map(\.asciiLowercased)[...], !word.isEmpty, !word.equals("true") else { return true }
        guard word.equals("false") else { throw malformed(parameter, "no value, true or false") }
        return false
    }

    private static func number(_ value: ArraySlice<UInt8>?, _ parameter: Parameter) throws(Problem) -> UInt64 {
        guard let value, let number = DecimalDigits.number(value), number < DecimalDigits.limit else {
            throw malformed(parameter, "a whole number below 2^53")
        }
        return number
    }

    /// Percent-decodes `text` once. A plus sign is not treated as a space.
    private static func decode(_ text: ArraySlice<UInt8>) throws(Problem) -> ArraySlice<UInt8> {
        guard text.contains(UInt8(ascii: "%")) else { return text }
        var decoded: [UInt8] = []
        var index = text.startIndex
        while index < text.endIndex {
            if text[index] != UInt8(ascii: "%") {
                decoded.append(text[index])
                index += 1
                continue
            }
            guard index + 2 < text.endIndex, let high = text[index + 1].hexadecimalValue,
                let low = text[index + 2].hexadecimalValue
            else {
                throw Problem(.invalidRequest, "a % of the query is not followed by two hexadecimal digits")
            }
            decoded.append(high << 4 | low)
            index += 3
        }
        return decoded[...]
    }

    // MARK: Errors

    static func malformed(_ parameter: Parameter, _ expected: String) -> Problem {
        Problem(.invalidRequest, "the parameter \(parameter.name) must be \(expected)")
    }

    private static func unknown(_ name: ArraySlice<UInt8>, endpoint: Endpoint) -> Problem {
        let known = endpoint.parameters.members.map(\.name.description)
        return Problem(.invalidRequest, "unknown parameter \(NameSuggestion.advice(for: name, among: known))")
    }

    private static func misplaced(_ parameter: Parameter, endpoint: Endpoint) -> Problem {
        let name = parameter.name.description
        let isTree = endpoint.resource == .node || endpoint.resource == .root
        if isTree && ParameterSet.unsupported.contains(ParameterSet(parameter)) {
            return Problem(
                .unsupported, "the parameter \(name) is not supported; a write takes container, ttl or lease")
        }
        let known = endpoint.parameters.members.map(\.name.description)
        let list = known.isEmpty ? "it takes none" : "it takes " + known.joined(separator: ", ")
        return Problem(
            .invalidRequest,
            "the parameter \(name) is not valid for \(endpoint.method.name) \(endpoint.resource.template); \(list)")
    }
}

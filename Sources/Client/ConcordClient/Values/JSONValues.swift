import Foundation

extension ConcordValue {
    /// Encodes `value` as JSON with sorted keys. For other formats or strategies, encode it yourself and pass the `Data`.
    /// - Throws: `invalidArgument` if the value cannot be encoded.
    public init(json value: some Encodable) throws(ConcordError) {
        let encoder = JSONEncoder()
        encoder.outputFormatting = [.sortedKeys, .withoutEscapingSlashes]
        do {
            self.init(try encoder.encode(value))
        } catch {
            throw ConcordError(.invalidArgument, detail: "the value cannot be encoded as JSON: \(error)")
        }
    }

    /// Decodes the bytes as JSON.
    /// - Throws: `invalidValue` if they are not JSON of this type.
    public func decodeJSON<Value: Decodable>(_ type: Value.Type = Value.self) throws(ConcordError) -> Value {
        do {
            return try JSONDecoder().decode(type, from: data)
        } catch {
            throw ConcordError(.invalidValue, detail: "the value is not JSON of type \(type): \(error)")
        }
    }
}

extension ConcordError.Code {
    /// Client-side error: a stored value cannot be decoded as the requested type.
    public static let invalidValue = Self(rawValue: "invalid_value")
}

// These are not overloads of `get` and `put`, which would make references such as `client.get` ambiguous.
extension ConcordClient {
    /// Reads a node and decodes its value as JSON.
    /// - Returns: `nil` if the node does not exist or has no value.
    /// - Throws: `invalidValue`, or a common error.
    public func getJSON<Value: Decodable & Sendable>(
        _ path: String, as type: Value.Type = Value.self, consistency: Consistency = .linearizable
    ) async throws(ConcordError) -> Value? {
        try await getIfPresent(path, consistency: consistency)?.node.decodeJSON(type)
    }

    /// Writes `value` as JSON.
    /// - Throws: `invalidArgument` if the value cannot be encoded, or the same errors as `put`.
    @discardableResult
    public func putJSON(
        _ path: String, _ value: some Encodable & Sendable, if condition: Condition = .none,
        createsParents: Bool = false
    ) async throws(ConcordError) -> WriteResult {
        try await put(path, try ConcordValue(json: value), if: condition, createsParents: createsParents)
    }

    /// Changes a JSON value atomically. If another client writes first, `change` runs again on the newer value.
    ///
    /// ```swift
    /// try await concord.updateJSON("/config/hosts", default: [String]()) { $0.append("10.0.0.7") }
    /// ```
    /// - Parameter initial: the value to start from if there is none. Missing parents are created.
    /// - Returns: the result of the run of `change` that took effect. An unchanged value is not written.
    /// - Throws: any error thrown by `change`; `timeout` if others keep writing first until the client's call timeout;
    ///   or the same errors as `getJSON` and `putJSON`.
    @discardableResult
    public func updateJSON<Value: Codable, Result>(
        _ path: String, default initial: @autoclosure () -> Value, isolation: isolated (any Actor)? = #isolation,
        _ change: (inout Value) throws -> Result
    ) async throws -> Result {
        let deadline = executor.environment.now() + executor.options.timeout
        var backoff = Duration.milliseconds(1)
        repeat {
            let node = try await getIfPresent(path)?.node
            var value = try node?.decodeJSON(Value.self) ?? initial()
            let result = try change(&value)
            let encoded = try ConcordValue(json: value)
            if encoded == node?.value { return result }
            do throws(ConcordError) {
                try await put(path, encoded, if: node.map { .revision($0.revision) } ?? .absent, createsParents: true)
                return result
            } catch {
                let isRace = [.revisionMismatch, .alreadyExists, .notFound].contains(error.code)
                guard isRace, !error.outcomeUnknown else { throw error }
            }
            backoff = min(backoff * 2, .milliseconds(ClientLimits.backoffMillisecondsMax))
            try await backOff(upTo: backoff)
        } while executor.environment.now() < deadline
        throw ConcordError(.timeout, detail: "other clients kept changing \(path)", path: path)
    }
}

extension ConcordNode {
    fileprivate func decodeJSON<Value: Decodable>(_ type: Value.Type) throws(ConcordError) -> Value? {
        do {
            return try value?.decodeJSON(type)
        } catch {
            throw ConcordError(.invalidValue, detail: "\(path): \(error.detail)", node: self, path: path)
        }
    }
}

import ConcordText

#if os(Linux)
    import FoundationEssentials
#else
    import Foundation
#endif

/// A JSON request body. It is validated strictly, and fields not listed in `members` are rejected.
package protocol RequestDocument: Codable {
    static var members: [String] { get }
    /// A member that is an array of objects, and the members that these may have.
    static var elementMembers: (array: String, members: [String])? { get }
    /// What to send as a required member, for the message when it is missing.
    static var forms: [(member: String, form: String)] { get }
}

extension RequestDocument {
    package static var elementMembers: (array: String, members: [String])? { nil }
    package static var forms: [(member: String, form: String)] { [] }
}

/// The body of `PATCH /v1/kv/{path}`.
package struct IncrementRequest: RequestDocument, Equatable, Sendable {
    package var increment: Int64

    package static var members: [String] { ["increment"] }

    package init(increment: Int64) {
        self.increment = increment
    }
}

/// The body of `PUT /v1/cluster/settings`.
package struct SettingsRequest: RequestDocument, Equatable, Sendable {
    package var settings: [String: UInt64]

    package static var members: [String] { ["settings"] }

    package init(settings: [String: UInt64]) {
        self.settings = settings
    }
}

/// Wraps Foundation's JSON encoder and decoder to enforce the API's rules.
package enum JSONDocument {
    /// Encodes a document with its keys sorted.
    package static func encode(_ document: some Encodable) -> [UInt8] {
        let encoder = JSONEncoder()
        encoder.outputFormatting = [.sortedKeys, .withoutEscapingSlashes]
        do {
            return [UInt8](try encoder.encode(document))
        } catch {
            preconditionFailure("cannot encode an API document: \(error)")
        }
    }

    /// Decodes a request body, or throws a `Problem` that explains why it is invalid.
    package static func decodeRequest<Document: RequestDocument>(
        _ type: Document.Type, from bytes: [UInt8]
    ) throws(Problem) -> Document {
        let names: (own: StrictJSON.Names, inList: StrictJSON.Names)?
        do {
            names = try StrictJSON.memberNames(of: bytes, list: Document.elementMembers?.array)
        } catch {
            throw Problem(.invalidRequest, error.detail(in: bytes))
        }
        guard let names else { throw Problem(.invalidRequest, "the body must be a JSON object") }
        try refuseUnknown(names.own, of: "the body", known: Document.members)
        for (member, form) in Document.forms where !names.own.contains(Array(member.utf8)) {
            throw Problem(.invalidRequest, "the member '\(member)' of the body is missing: send \(form)")
        }
        if let (array, members) = Document.elementMembers {
            try refuseUnknown(names.inList, of: "an element of \(array)", known: members)
        }
        do {
            return try JSONDecoder().decode(type, from: Data(bytes))
        } catch let error as DecodingError {
            throw Problem(.invalidRequest, describe(error))
        } catch {
            throw Problem(.invalidRequest, "the body does not match this request's schema")
        }
    }

    private static func refuseUnknown(_ names: StrictJSON.Names, of subject: String, known members: [String])
        throws(Problem)
    {
        let unknown = names.lazy.filter { name in !members.contains { $0.utf8.elementsEqual(name) } }
        guard let name = unknown.min(by: { $0.lexicographicallyPrecedes($1) }) else { return }
        let known = members.map { "\"\($0)\"" }.joined(separator: ", ")
        let shown = UTF8Text.quoted(name[...])
        throw Problem(.invalidRequest, "\(subject) has the unknown member \(shown); it may have \(known)")
    }

    /// Decodes a reply body; returns `nil` if it is malformed.
    package static func decodeReply<Document: Decodable>(_ type: Document.Type, from bytes: [UInt8]) -> Document? {
        try? JSONDecoder().decode(type, from: Data(bytes))
    }

    private static let durations: Set = ["ttl", "wait", "overlap", "interval", "timeout", "remove_after", "max_age"]

    private static func form(of type: Any.Type, at path: [any CodingKey]) -> String {
        if type == String.self {
            return durations.contains(path.last?.stringValue ?? "")
                ? #"a string with a unit, such as "10s""# : "a string"
        }
        if type == Bool.self { return "true or false" }
        if type is any BinaryInteger.Type { return "a whole number, without quotation marks" }
        return type == [Any].self ? "an array" : "an object"
    }

    private static func describe(_ error: DecodingError) -> String {
        let path: [any CodingKey]
        let what: String
        switch error {
        case .keyNotFound(let key, let context): (path, what) = (context.codingPath + [key], "is missing")
        case .valueNotFound(_, let context): (path, what) = (context.codingPath, "is null")
        case .typeMismatch(let type, let context):
            (path, what) = (context.codingPath, "is of the wrong type: send \(form(of: type, at: context.codingPath))")
        // The decoder does not say which number does not fit its type.
        case .dataCorrupted(let context) where context.codingPath.isEmpty:
            return "the body has an invalid value, such as a number that is too large, negative or not whole"
        case .dataCorrupted(let context): (path, what) = (context.codingPath, "has an invalid value")
        @unknown default: (path, what) = ([], "does not match this request's schema")
        }
        var names = ""
        for key in path {
            // The key of a dictionary has an integer value too if it consists of digits.
            if let index = key.intValue, Int(key.stringValue) == nil {
                names += "[\(index)]"
            } else {
                names += (names.isEmpty ? "" : ".") + key.stringValue
            }
        }
        return "the member \(UTF8Text.quoted([UInt8](names.utf8)[...])) of the body \(what)"
    }
}

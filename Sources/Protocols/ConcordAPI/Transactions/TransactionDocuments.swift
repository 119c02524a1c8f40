import ConcordBytes

/// One comparison or step of a transaction request, which a client builds member by member. The server validates it.
package struct TransactionElement: Hashable, Sendable {
    /// The encoded members, each preceded by a comma.
    private var members: [UInt8] = []

    package init() {}

    package func with(_ name: StaticString, text: String?) -> Self {
        guard let text else { return self }
        return with(name) { $0.writeJSONStringLossy([UInt8](text.utf8)) }
    }

    package func with(_ name: StaticString, number: (some BinaryInteger)?) -> Self {
        guard let number else { return self }
        return with(name) { $0.writeRaw([UInt8](String(number).utf8)) }
    }

    package func with(_ name: StaticString, flag: Bool) -> Self { with(name) { $0.writeRaw(flag ? "true" : "false") } }

    package func with(_ name: StaticString, numbers: [UInt64]) -> Self {
        with(name) { $0.writeRaw(JSONDocument.encode(numbers)) }
    }

    package func with(_ name: StaticString, list: [TransactionElement]) -> Self {
        guard !list.isEmpty else { return self }
        return with(name) { writer in
            for (index, element) in list.enumerated() {
                writer.writeRaw(index == 0 ? "[" : ",")
                writer.writeRaw(element.json)
            }
            writer.writeRaw("]")
        }
    }

    /// Adds `value` or `value_base64`.
    package func with(value: [UInt8]?) -> Self { appending { $0.writeJSONValueMember(value) } }

    package var json: [UInt8] { [UInt8(ascii: "{")] + members.dropFirst() + [UInt8(ascii: "}")] }

    private func with(_ name: StaticString, _ writeValue: (inout ByteWriter) -> Void) -> Self {
        appending { writer in
            writer.writeRaw("\"")
            writer.writeRaw(name)
            writer.writeRaw("\":")
            writeValue(&writer)
        }
    }

    private func appending(_ writeMember: (inout ByteWriter) -> Void) -> Self {
        var writer = ByteWriter(capacity: members.count + 64)
        var element = self
        writer.writeRaw(members)
        writer.writeRaw(",")
        writeMember(&writer)
        element.members = writer.bytes
        return element
    }
}

/// The response to `POST /v1/txn`.
package struct TransactionDocument: Codable, Equatable, Sendable {
    package struct Result: Codable, Equatable, Sendable {
        package var op: StepName
        package var path: String
        package var created: Bool?
        /// The new value of a counter.
        package var value: String?
        package var deletedCount: UInt64?
        package var node: NodeDocument?
        package var nodes: [NodeDocument]?
        /// The cursor with which `?children` continues a listing.
        package var next: String?

        private enum CodingKeys: String, CodingKey {
            case op, path, created, value, node, nodes, next
            case deletedCount = "deleted_count"
        }
    }

    package var succeeded: Bool
    package var revision: UInt64
    package var results: [Result]
    package var valuesOmitted: Bool?

    private enum CodingKeys: String, CodingKey {
        case succeeded, revision, results
        case valuesOmitted = "values_omitted"
    }
}

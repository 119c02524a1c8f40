import ConcordAPI
import ConcordClient

extension MemberTransport {
    /// - Parameter answer: gets each request and its index. Only where it returns `nil` does the member get the request.
    static func answering(
        _ answer: @escaping @Sendable (TransportRequest, Int) -> Result<TransportReply, TransportFailure>?
    ) -> MemberTransport {
        MemberTransport { request in
            switch answer(request.sent, request.index) {
            case .success(let reply): .answer(reply)
            case .failure(let failure): .failure(failure)
            case nil: nil
            }
        }
    }

    /// The value of every node, by its path.
    var values: [String: [UInt8]?] {
        let nodes = (ask("/v1/kv?children&recursive&values") as ListingDocument?)?.nodes ?? []
        return nodes.reduce(into: ["/": nil]) { values, node in
            let value: [UInt8]? = if case .bytes(let bytes) = node.value { bytes } else { nil }
            values.updateValue(value, forKey: node.path)
        }
    }

    func limitValues(to bytes: Int) {
        let _: Problem? = ask(
            "/v1/cluster/settings", method: "PUT", body: #"{"settings":{"value_bytes_max":\#(bytes)}}"#)
    }
}

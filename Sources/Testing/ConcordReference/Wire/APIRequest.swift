/// A request to the HTTP API. The model reads these fields, and the member gets `bytes`.
package struct APIRequest: Sendable {
    /// What a `next` parameter stands for. The generator knows it from the page that the cursor came with.
    struct Cursor {
        var revision: Int
        var after: String
    }

    var method: String
    /// The path as the API's description writes it, such as `/v1/kv/{path}`.
    let template: String
    /// What takes the place of each placeholder in `template`.
    var names: [String]
    /// A parameter without a value has `nil`.
    var query: [(name: String, value: String?)] = []
    var headers: [(name: String, value: String)] = []
    var document: JSON?
    /// The body, unless it is a `document`.
    var value: [UInt8] = []
    var cursor: Cursor?
    /// The status and the code that a request gets which is invalid on purpose.
    var defect: (status: Int, code: String)?

    /// Whether it arrives on a member's admin socket.
    package var isLocal = false
    /// The common name in the client's certificate.
    package var certificate: String?

    /// What the response to a defect must mention.
    var hint: String?

    // These change the bytes, but not their meaning, unless the request has a defect.
    var isChunked = false
    var isReversed = false
    var isHTTP10 = false
    /// The parts that are not written as usual.
    var parts: [Part: String] = [:]
    /// Whether the client never sends the last bytes.
    package internal(set) var isCutShort = false
    /// Whether the defect makes the member close the connection.
    var isFatal = false

    init(_ method: String, _ template: String, _ names: String...) {
        self.method = method
        self.template = template
        self.names = names
    }

    /// A write that the simulation passes to a replica without a front end.
    package init(put path: String, value: [UInt8]) {
        self.init("PUT", "/v1/kv/{path}", String(path.dropFirst()))
        self.value = value
        isLocal = true
    }

    /// The method and the template. HEAD counts as GET.
    var route: String { (isHead ? "GET" : method) + " " + template }
    package var isHead: Bool { method == "HEAD" }
    /// The path of the node, lock, guard or topic.
    var path: String { "/" + (names.first ?? "") }
    var body: JSON { document ?? [:] }

    subscript(parameter: String) -> String? { query.first { $0.name == parameter }.map { $0.value ?? "" } }

    func flag(_ parameter: String) -> Bool { self[parameter].map { $0 != "false" } ?? false }
    func number(_ parameter: String) -> Int? { self[parameter].flatMap { Int($0) } }
    func header(_ name: String) -> String? { headers.first { $0.name == name }?.value }

    package func without(header name: String) -> APIRequest {
        var request = self
        request.headers.removeAll { $0.name == name }
        return request
    }

    package var isValid: Bool { defect == nil }
    package var token: String? { header("Authorization").map { String($0.dropFirst("Bearer ".count)) } }

    /// Whether the response goes on until one side ends it.
    package var isStream: Bool {
        defect == nil && !isHead && (template == "/v1/watch" || flag("watch") || flag("follow"))
    }
    /// Whether the member closes the connection after the response.
    package var isLast: Bool { isStream || endsConnection }
    var endsConnection: Bool { isHTTP10 || isFatal || header("Connection")?.hasSuffix("-alive") == false }
    package var isLinearizable: Bool { self["consistency"] != "local" }
    package var movesLeader: Bool { template == "/v1/cluster/leader" }

    /// How long a long poll or a lock request asks to wait.
    var waitMilliseconds: Int { (self["wait"] ?? body["wait"]?.string)?.milliseconds ?? 0 }
    var timeoutMilliseconds: Int { self["timeout"]?.milliseconds ?? 5000 }
    /// The time within which the response must begin, whatever the state of the cluster.
    package var deadlineMilliseconds: Int { isCutShort ? 5100 : waitMilliseconds + timeoutMilliseconds }

    var target: String {
        var rest = names[...]
        let path = template.split(separator: "/").map {
            $0.first == "{" ? rest.popFirst()?.percentEncoded ?? "" : String($0)
        }
        let parameters = query.map { name, value in value.map { "\(name)=\($0.percentEncoded)" } ?? name }
        return "/" + path.joined(separator: "/") + (query.isEmpty ? "" : "?" + parameters.joined(separator: "&"))
    }
}

extension APIRequest: CustomStringConvertible {
    package var description: String {
        let caller = isLocal ? " on the admin socket" : certificate.map { " as \($0)" } ?? ""
        let fields = headers.map { " [\($0.name): \($0.value)]" }.joined()
        let unusual = parts.map { " {\($0): \($1.prefix(80).debugDescription)}" }.sorted().joined()
        return
            "\(method) \(target.prefix(300))\(caller)\(fields)\(unusual) \((document?.description ?? value.text).prefix(1000))"
    }
}

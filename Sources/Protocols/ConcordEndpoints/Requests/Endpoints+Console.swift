import ConcordAPI
import ConcordBytes
import ConcordConsole
import ConcordHTTP

extension Endpoints {
    /// Serves a file of the console or of the manual, or returns `nil` if the path names none. The files hold no
    /// data of the cluster, so they need no token.
    func console(_ request: HTTPRequest) -> ImmediateReply? {
        // An absolute-form target may omit the root's slash (RFC 9110 §4.2.3).
        let path = request.path.isEmpty ? [UInt8(ascii: "/")] : request.path
        if request.method == .get || request.method == .head, let (text, type) = document(at: path) {
            return ImmediateReply(
                status: 200, content: .console(text, type: type), allow: nil, isHead: request.method == .head,
                keepAlive: request.keepAlive)
        }
        guard let file = ConsoleFile.all.first(where: { path.equals($0.path) }) else { return nil }
        guard request.method == .get || request.method == .head else {
            let problem = Problem(.methodNotAllowed, "this is the web console; the tree is under /v1/kv")
            var reply = ImmediateReply(problem, to: request)
            reply.allow = Array("GET, HEAD".utf8)
            return reply
        }
        let acceptsHTML = request.headers.all("accept").contains { $0.firstRange(of: "text/html".utf8) != nil }
        let isIntroduction = path.equals("/") && !acceptsHTML
        var body = ByteWriter()
        if isIntroduction { body.writeRaw(Array(introduction(request).utf8)) } else { body.writeRaw(file.content) }
        return ImmediateReply(
            status: 200,
            content: .console(body.bytes, type: isIntroduction ? "text/plain; charset=utf-8" : file.contentType),
            allow: nil, isHead: request.method == .head, keepAlive: request.keepAlive)
    }

    private func document(at path: ArraySlice<UInt8>) -> (text: [UInt8], type: StaticString)? {
        if path.equals("/openapi.yaml"), !settings.openAPI.isEmpty { return (settings.openAPI, "application/yaml") }
        // Some browsers would save text/markdown to a file instead of showing it.
        return settings.manual[Array(path)].map { ($0, "text/plain; charset=utf-8") }
    }

    /// The response to `/` for clients such as curl. `HostRules` has already validated the host that it repeats.
    private func introduction(_ request: HTTPRequest) -> String {
        let scheme = settings.schemes.contains("https") ? "https" : "http"
        let url = "\(scheme)://\(String(decoding: request.headers.first("host") ?? [], as: UTF8.self))"
        return """
            Concord \(settings.version), a coordination service. Open \(url)/ in a browser for its console.

              write a node    curl -X PUT -d world \(url)/v1/kv/hello
              read it         curl \(url)/v1/kv/hello
              list the root   curl '\(url)/v1/kv?children'
              watch the tree  curl -N '\(url)/v1/watch?scope=subtree'
              list members    curl \(url)/v1/cluster

            More: /v1/status, /v1/locks, /v1/leases, /v1/services, /v1/topics, /metrics, /readyz, and 'concord --help'.
            \(url)/openapi.yaml describes every endpoint.
            If the cluster requires a token, add -H "Authorization: Bearer $CONCORD_TOKEN".

            """
    }
}

extension ReplyWriter {
    func write(console body: [UInt8], type: StaticString, into writer: inout ByteWriter) {
        begin(200, into: &writer)
        writer.writeHeader("Content-Type", type)
        writer.writeHeader("Vary", "Accept")
        writer.writeHeader("Content-Security-Policy", ConsoleFile.contentSecurityPolicy)
        writer.writeHeader("X-Content-Type-Options", "nosniff")
        writer.writeHeader("X-Frame-Options", "DENY")
        // With `no-referrer`, some browsers send `Origin: null` on the page's own writes.
        writer.writeHeader("Referrer-Policy", "same-origin")
        finish(body, into: &writer)
    }
}

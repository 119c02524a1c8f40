public import Foundation

extension ConcordClient {
    /// Creates a client from the variables that `concord` reads, and that `concord lock` passes to its command.
    ///
    /// `CONCORD_ENDPOINTS` lists the members, separated by commas. Without it, the client uses the three ports of
    /// `concordd dev`. `CONCORD_TOKEN_FILE` or else `CONCORD_TOKEN`, and `CONCORD_CA_FILE`, `CONCORD_CERT_FILE` and
    /// `CONCORD_KEY_FILE` fill in what `options` leaves unset. An empty variable counts as unset.
    ///
    /// Under `concord lock`, the writes of every client carry the fencing token of that lock.
    /// - Throws: `invalidArgument` if a variable or option is invalid.
    public convenience init(
        environment: [String: String] = ProcessInfo.processInfo.environment, options: Options = Options()
    ) throws(ConcordError) {
        let variables = environment.filter { !$0.value.isEmpty }
        var options = options
        if options.token == nil, options.tokenFile == nil {
            options.tokenFile = variables["CONCORD_TOKEN_FILE"]
            options.token = options.tokenFile == nil ? variables["CONCORD_TOKEN"] : nil
        }
        options.tls.caFile = options.tls.caFile ?? variables["CONCORD_CA_FILE"]
        options.tls.certificateFile = options.tls.certificateFile ?? variables["CONCORD_CERT_FILE"]
        options.tls.keyFile = options.tls.keyFile ?? variables["CONCORD_KEY_FILE"]
        var endpoints: [String] = []
        let list = variables["CONCORD_ENDPOINTS"] ?? ConcordEndpoint.localCluster
        for text in list.split(whereSeparator: { $0 == "," || $0.isWhitespace }) {
            guard let endpoint = ConcordEndpoint(setting: String(text), usesTLS: options.tls != TLSOptions()) else {
                throw ConcordError(
                    .invalidArgument, detail: "CONCORD_ENDPOINTS has '\(text)'; use http://HOST:PORT or HOST:PORT")
            }
            endpoints.append(endpoint.description)
        }
        try self.init(endpoints: endpoints, options: options, variables: variables)
    }
}

extension ConcordEndpoint {
    /// The members of `concordd dev`.
    package static let localCluster = "http://127.0.0.1:7400,http://127.0.0.1:7410,http://127.0.0.1:7420"

    /// Parses an endpoint from a flag or variable: a URL, whose port defaults to its scheme's, or `HOST:PORT`.
    /// - Parameter usesTLS: whether `HOST:PORT` means `https`, so that a token is not sent in the clear by mistake.
    package init?(setting text: String, usesTLS: Bool) {
        let hasScheme = text.contains("://")
        guard hasScheme || text.last != "]" && text.contains(":") && !text.contains("/") else { return nil }
        self.init(hasScheme ? text : (usesTLS ? "https://" : "http://") + text, isURL: true)
    }
}

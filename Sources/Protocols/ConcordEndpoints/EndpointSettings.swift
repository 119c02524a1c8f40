package import ConcordAPI

/// API settings that are fixed at startup.
package struct EndpointSettings: Sendable {
    /// What is allowed in `Host` in addition to IP literals and `localhost`; see `HostName`.
    package var allowedHosts: [String]
    /// Returns the host names in the member's current certificate, which are allowed too.
    package var certificateNames: @Sendable () -> [String] = { [] }
    /// The addresses under which a proxy serves the console.
    package var allowedOrigins: [PageOrigin] = []
    /// The URL schemes that this member serves, and therefore allows in `Origin`.
    package var schemes = ["http"]
    /// Whether requests are refused until access control is on, because other machines can reach this member.
    package var requiresTokens = false
    /// A registration is refused if one of its checks names an IP address that this list refuses.
    package var probeAllowList = ProbeAllowList.none
    /// Agents learn it from their machine's view, for the names in Consul's domain.
    package var datacenter = "dc1"
    /// The address of a machine that attaches over loopback and names none.
    package var ownHost = "127.0.0.1"
    /// The document at `/openapi.yaml`. Without one, that path is unknown.
    package var openAPI: [UInt8] = []
    /// Pages of the manual in Markdown, by their URL's path.
    package var manual: [[UInt8]: [UInt8]] = [:]
    /// The version reported by `GET /v1/version`.
    package var version: String
    package var build: String
    /// The default and maximum `limit` for a page of a listing.
    package var pageNodesMax: Int
    package var pageBytesMax: Int
    /// The approximate size limit of one line of a watch. The simulator lowers it.
    package var eventsBytesMax = EndpointLimits.eventsBytesMax

    package init(
        allowedHosts: [String] = [], version: String, build: String, pageNodesMax: Int = 1000,
        pageBytesMax: Int = 4 << 20
    ) {
        self.allowedHosts = allowedHosts
        self.version = version
        self.build = build
        self.pageNodesMax = pageNodesMax
        self.pageBytesMax = pageBytesMax
    }
}

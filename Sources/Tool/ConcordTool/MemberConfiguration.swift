import ConcordCommandLine
import Foundation

/// Reads the environment file of the systemd unit, so that `concord` needs no flags on a member's machine.
package enum MemberConfiguration {
    private static let endpointsVariable = "CONCORD_ENDPOINTS"

    /// Adds the endpoints and the authority that `file` implies, unless `environment` has its own endpoints or the file
    /// cannot be read.
    package static func addingEndpoints(
        to environment: [String: String], file: String = "/etc/concord/concord.env"
    ) -> [String: String] {
        guard environment[endpointsVariable, default: ""].isEmpty,
            let contents = FileManager.default.contents(atPath: file)
        else { return environment }
        let variables = variables(in: String(decoding: contents, as: UTF8.self)).filter { !$0.value.isEmpty }
        guard let endpoints = endpoints(in: variables) else { return environment }
        var added = [endpointsVariable: endpoints]
        if environment["CONCORD_CA_FILE", default: ""].isEmpty {
            added["CONCORD_CA_FILE"] =
                variables["CONCORD_CA_FILE"] ?? variables["CONCORD_TLS_CA"]
                ?? variables["CONCORD_TLS_DIR"].map { "\($0)/ca.crt" }
        }
        return environment.merging(added) { $1 }
    }

    private static func endpoints(in variables: [String: String]) -> String? {
        if let listed = variables[endpointsVariable] { return listed }
        guard let listen = HostPort(variables["CONCORD_LISTEN", default: ""]), listen.port != 0 else { return nil }
        let host = ["0.0.0.0": "127.0.0.1", "::": "::1"][listen.host] ?? listen.host
        let scheme = variables["CONCORD_TLS_DIR"] ?? variables["CONCORD_TLS_CERT"] == nil ? "http" : "https"
        return EndpointURL(scheme: scheme, address: HostPort(host: host, port: listen.port)).description
    }

    /// Parses as much of `EnvironmentFile=` in systemd.exec(5) as addresses need. The last assignment wins, and one
    /// that is commented out keeps the `#` in its name.
    private static func variables(in text: String) -> [String: String] {
        let padding = CharacterSet(charactersIn: " \t\"'\u{FEFF}")
        var variables: [String: String] = [:]
        for line in text.replacingOccurrences(of: "\\\n", with: "").split(whereSeparator: \.isNewline) {
            let parts = line.split(separator: "=", maxSplits: 1, omittingEmptySubsequences: false)
                .map { $0.trimmingCharacters(in: padding) }
            if parts.count == 2 { variables[parts[0]] = parts[1] }
        }
        return variables
    }
}

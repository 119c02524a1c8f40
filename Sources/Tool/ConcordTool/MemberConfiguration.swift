import ConcordAPI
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
        let variables = variables(in: UTF8Text.decoding(file: [UInt8](contents)) ?? [UInt8](contents))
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

    /// Like systemd, this skips a line that it cannot read.
    private static func variables(in file: [UInt8]) -> [String: String] {
        let lines = String(decoding: file, as: UTF8.self).replacingOccurrences(of: "\\\n", with: "")
            .split(whereSeparator: \.isNewline).filter { (try? EnvironmentFile(Array($0.utf8))) != nil }
        return (try? EnvironmentFile(Array(lines.joined(separator: "\n").utf8)))?.variables ?? [:]
    }
}

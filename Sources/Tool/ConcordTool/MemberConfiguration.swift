package import ConcordClient
import ConcordCommandLine
import ConcordText
import Foundation

/// Reads the environment file of the systemd unit, so that `concord` needs no flags on a member's machine.
package enum MemberConfiguration {
    private static let endpointsVariable = "CONCORD_ENDPOINTS"
    package static let standardFile = "/etc/concord/concord.env"

    /// Adds the endpoints and the authority that `file` implies, unless `environment` has its own endpoints or the file
    /// cannot be read.
    package static func addingEndpoints(
        to environment: [String: String], file: String = standardFile
    ) -> [String: String] {
        guard environment[endpointsVariable, default: ""].isEmpty else { return environment }
        let variables = variables(inFile: file)
        guard let endpoints = endpoints(in: variables) else { return environment }
        var added = [endpointsVariable: endpoints]
        if environment["CONCORD_CA_FILE", default: ""].isEmpty {
            added["CONCORD_CA_FILE"] =
                variables["CONCORD_CA_FILE"] ?? variables["CONCORD_TLS_CA"]
                ?? variables["CONCORD_TLS_DIR"].map { "\($0)/ca.crt" }
        }
        return environment.merging(added) { $1 }
    }

    /// Returns the other members that `file` names, or `nil` if it or `environment` lists the endpoints to use.
    ///
    /// `CONCORD_CLUSTER` has only peer addresses. If all of them have the same port, the members are taken to share
    /// their client port too.
    package static func otherMembers(_ environment: [String: String], file: String = standardFile) -> [ConcordEndpoint]?
    {
        guard environment[endpointsVariable, default: ""].isEmpty else { return nil }
        let variables = variables(inFile: file)
        guard variables[endpointsVariable] == nil else { return nil }
        guard let own = endpoints(in: variables).flatMap({ ConcordEndpoint($0) }) else { return [] }
        func list(_ name: String) -> [Substring] {
            variables[name, default: ""].split { $0 == "," || $0.isWhitespace }
        }
        let founders = list("CONCORD_CLUSTER").compactMap { entry -> (name: String, peer: HostAndPort)? in
            let parts = entry.split(separator: "=")
            return parts.count == 2 ? HostAndPort(String(parts[1])).map { (String(parts[0]), $0) } : nil
        }
        let siblings = founders.filter { $0.name != variables["CONCORD_NAME"] }.map {
            EndpointURL(scheme: own.scheme, address: HostAndPort(host: $0.peer.host, port: own.port)).description
        }
        let isUniform = Set(founders.map(\.peer.port)).count == 1
        return ((isUniform ? siblings : []) + list("CONCORD_JOIN").map(String.init))
            .compactMap { ConcordEndpoint($0)?.secured(like: [own]) }
    }

    /// A file that cannot be read has no variables, and a line that cannot be parsed is skipped.
    private static func variables(inFile file: String) -> [String: String] {
        // Most machines have no such file, and Foundation takes half a millisecond to word that error.
        guard FileManager.default.isReadableFile(atPath: file) else { return [:] }
        let text = (try? TextInput.read(file, bytesMax: EnvironmentFile.bytesMax)) ?? ""
        let lines = text.replacingOccurrences(of: "\\\n", with: "")
            .split(whereSeparator: \.isNewline).filter { (try? EnvironmentFile(Array($0.utf8))) != nil }
        return (try? EnvironmentFile(Array(lines.joined(separator: "\n").utf8)))?.variables ?? [:]
    }

    private static func endpoints(in variables: [String: String]) -> String? {
        if let listed = variables[endpointsVariable] { return listed }
        guard let listen = HostAndPort(variables["CONCORD_LISTEN", default: ""]), listen.port != 0 else { return nil }
        let host = ["0.0.0.0": "127.0.0.1", "::": "::1"][listen.host] ?? listen.host
        let scheme = variables["CONCORD_TLS_DIR"] ?? variables["CONCORD_TLS_CERT"] == nil ? "http" : "https"
        return EndpointURL(scheme: scheme, address: HostAndPort(host: host, port: listen.port)).description
    }
}

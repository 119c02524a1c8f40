import Foundation

/// The directory on the workstation that holds a cluster's keys and configuration.
package struct AdminDirectory: Sendable {
    /// Their `.env` files have other uses.
    static let reservedNames = ["admin", "agent", "backup"]
    /// What machines get besides each member's settings and certificates.
    static let sharedFiles = [
        "cluster.secret", "previous.secret", "backup.env", "backup.token", "agent.env", "agent.token",
        "anonymous.token",
    ]

    /// The full path.
    package let path: String
    /// The files by their relative paths. Those for which `isRead` is false have no bytes.
    package var files: [String: [UInt8]]

    package init(path: String, files: [String: [UInt8]] = [:]) {
        self.path = path
        self.files = files
    }

    /// Whether a plan needs more of the file than its name.
    static func isRead(_ file: String) -> Bool {
        let known = [
            "admin.token", "join.token", "backup.machine", "installed", "pki/ca.crt", "pki/peer-ca.crt",
            "pki/former.crt",
        ]
        return (sharedFiles + known).contains(file) || ["pki/members/", "pki/next/"].contains(where: file.hasPrefix)
            || isEdited(file)
    }

    /// Whether people edit the file. It is held as UTF-8, however it was saved.
    static func isEdited(_ file: String) -> Bool {
        !file.hasPrefix(".") && (file.hasSuffix(".env") || file.hasSuffix(".priority") || file == "prometheus.yml")
    }

    static func isMemberName(_ name: some StringProtocol) -> Bool {
        (1...64).contains(name.count) && name.first.map { "._-".contains($0) } == false
            && name.allSatisfy { $0.isASCII && ($0.isLetter || $0.isNumber || "._-".contains($0)) }
    }

    func hasContents(_ file: String) -> Bool { files[file]?.isEmpty == false }

    func words(of file: String) -> [String] {
        String(decoding: files[file] ?? [], as: UTF8.self).split(whereSeparator: \.isWhitespace).map(String.init)
    }

    /// A member's certificates and keys, by their paths below /etc/concord.
    func certificates(of name: String) -> [String: [UInt8]] {
        var found: [String: [UInt8]] = [:]
        for (file, bytes) in files where file.hasPrefix("pki/members/\(name)/") {
            let last = file.dropFirst("pki/members/\(name)/".count)
            if Self.isMemberName(last) { found["tls/\(last)"] = bytes }
        }
        return found
    }

    /// The names of the clients that have a certificate here.
    var clients: [String] {
        files.keys.filter { $0.hasPrefix("pki/clients/") && $0.hasSuffix("/client.crt") }
            .map { String($0.split(separator: "/")[2]) }.sorted()
    }

    /// The settings of each member. A file that may be a member's is refused rather than left out.
    package func members() throws(DeployStop) -> [String: SettingsFile] {
        var members: [String: SettingsFile] = [:]
        for file in files.keys.sorted() where file.hasSuffix(".env") && !file.hasPrefix(".") && !file.contains("/") {
            let name = String(file.dropLast(".env".count))
            if Self.reservedNames.contains(name) { continue }
            let settings = try SettingsFile(files[file] ?? [], named: file)
            let named = settings["CONCORD_NAME"]
            if named == name, Self.isMemberName(name) {
                members[name] = settings
            } else if named == name {
                throw .refused("\(file): a name has letters, digits, '.', '_' and '-', and begins with neither sign")
            } else if named ?? settings["CONCORD_PEER_LISTEN"] != nil || !certificates(of: name).isEmpty {
                throw .refused("\(file) does not set CONCORD_NAME=\(name): correct it, or move the file away")
            }
        }
        return members
    }

    // MARK: admin.env

    /// The variables with which `concord` and the library reach this cluster, wherever the directory has moved.
    func clientVariables() throws(DeployStop) -> [String: String] {
        // The file is a shell script, to which its owner may have added any command.
        let lines = SettingsFile.lines(of: files["admin.env"] ?? [])
        let own = lines.map { Self.setsEndpoints($0) ? $0 : "" }.joined(separator: "\n")
        guard let endpoints = try SettingsFile(Array(own.utf8), named: "admin.env")["CONCORD_ENDPOINTS"] else {
            throw .refused("admin.env does not set CONCORD_ENDPOINTS")
        }
        var variables = [
            "CONCORD_ENDPOINTS": endpoints, "CONCORD_CA_FILE": "\(path)/pki/ca.crt",
            "CONCORD_TOKEN_FILE": "\(path)/admin.token",
        ]
        for line in lines {
            let settings = try? SettingsFile(Array(line.utf8), named: "admin.env")
            for name in ["CONCORD_CERT_FILE", "CONCORD_KEY_FILE"] {
                if let file = settings?[name] { variables[name] = file }
            }
        }
        return variables
    }

    static func setsEndpoints(_ line: String) -> Bool {
        line.prefix { $0 != "=" }.split(whereSeparator: \.isWhitespace).filter { $0 != "export" } == [
            "CONCORD_ENDPOINTS"
        ]
    }
}

import ConcordClient
import ConcordCommandLine
import ConcordText
import Foundation

#if SocketTransport
    import ConcordLinux
#endif

extension ToolDeclaration {
    static let caFile = OptionalFlag(
        "ca-file", environment: "CONCORD_CA_FILE", .path(),
        help: "The authorities that verify https endpoints. Defaults to those of the system.")
    static let certificateFile = OptionalFlag(
        "cert-file", environment: "CONCORD_CERT_FILE", .path(), help: "A client certificate for https endpoints.")
    static let keyFile = OptionalFlag(
        "key-file", environment: "CONCORD_KEY_FILE", .path(), help: "The private key of --cert-file.")

    fileprivate static let authorityDirectory = Argument("DIR", .path("DIR"), help: "The directory of the authorities.")
    fileprivate static let subject = Argument("NAME", .certificateName, help: "The name that the certificate carries.")
    fileprivate static let firstMembers = OptionalFlag(
        "member", .list(of: .memberAndHost),
        help: "A member and the host by which clients reach it. Repeat a member to give it more hosts.")
    fileprivate static let certifiedHosts = Flag(
        required: "host", .list(of: .certificateHost),
        help: "The names and addresses by which clients reach the member.")
    fileprivate static let validDays = Flag(
        "days", .integer(in: 1...3650), default: "365", help: "How long the certificates are valid.")

    static let tls = CommandDeclaration(
        "tls", summary: "Creates private authorities and issues certificates.",
        discussion: """
            These commands work on local files. DIR holds the keys of two authorities that last ten years, one for \
            client connections and one for connections between members. Keep it private, and give each member only \
            DIR/members/NAME, for 'concordd serve --tls-dir'. Clients need DIR/ca.crt.
            """,
        examples: [.init("tls init ./pki --member a=10.0.0.1,b=10.0.0.2,c=10.0.0.3", "Prepare a cluster of three")],
        subcommands: [
            CommandDeclaration(
                "init", summary: "Creates the authorities, and the certificates of the first members.",
                arguments: [authorityDirectory], flags: [firstMembers, validDays],
                examples: [.init("tls init ./pki --member a=10.0.0.1,a=a.example.com", "One member with two hosts")]),
            CommandDeclaration(
                "member", summary: "Issues or renews the certificates of a member.",
                arguments: [authorityDirectory, subject], flags: [certifiedHosts, validDays],
                examples: [.init("tls member ./pki d --host 10.0.0.4", "Write ./pki/members/d")]),
            CommandDeclaration(
                "client", summary: "Issues or renews a client certificate.",
                arguments: [authorityDirectory, subject], flags: [validDays],
                examples: [.init("tls client ./pki billing --days 90", "Write ./pki/clients/billing")]),
        ])
}

extension TLSOptions {
    /// Takes the files from the command line, unless it needs none.
    init(_ parsed: ParsedArguments) {
        self.init()
        guard parsed.command.first != "tls", parsed.command.first != "kubernetes",
            parsed.endpoints.contains(where: { $0.scheme == "https" })
        else { return }
        caFile = parsed[ToolDeclaration.caFile]
        certificateFile = parsed[ToolDeclaration.certificateFile]
        keyFile = parsed[ToolDeclaration.keyFile]
    }

    /// The variables that pass these files on to a child command, which may change its directory.
    var variables: [(name: String, value: String)] {
        [("CONCORD_CA_FILE", caFile), ("CONCORD_CERT_FILE", certificateFile), ("CONCORD_KEY_FILE", keyFile)]
            .compactMap { name, path in path.map { (name, URL(fileURLWithPath: $0).path) } }
    }
}

extension Tool {
    #if SocketTransport
        func issueCertificates() -> ExitCode {
            do throws(SystemError) {
                let written = try issue(in: CertificateDirectory(parsed[ToolDeclaration.authorityDirectory]))
                let lines = written.map { "wrote \(Tool.sanitized($0))" }.joined(separator: "\n")
                console.print(isJSON ? ToolJSON.text(of: ["written": written]) : lines)
                return .success
            } catch {
                return fail("\(error)" + (error.isNotFound ? "; 'concord tls init' creates the authorities" : ""))
            }
        }

        /// - Returns: the paths to hand out.
        private func issue(in directory: CertificateDirectory) throws(SystemError) -> [String] {
            let days = parsed[ToolDeclaration.validDays]
            switch parsed.command.last {
            case "member":
                let name = parsed[ToolDeclaration.subject]
                try directory.issueMember(name, hosts: parsed[ToolDeclaration.certifiedHosts], days: days)
                return [directory.directory(ofMember: name)]
            case "client":
                let name = parsed[ToolDeclaration.subject]
                try directory.issueClient(name, days: days)
                return [directory.directory(ofClient: name)]
            default:
                try directory.createAuthorities()
                let members = Dictionary(grouping: parsed[ToolDeclaration.firstMembers] ?? [], by: \.name)
                for (name, pairs) in members { try directory.issueMember(name, hosts: pairs.map(\.host), days: days) }
                return [directory.authorityFile] + members.keys.sorted().map(directory.directory(ofMember:))
            }
        }
    #else
        func issueCertificates() -> ExitCode { fail("this build has no OpenSSL, which the SocketTransport trait adds") }
    #endif
}

extension ValueParser where Value == String {
    /// A name that is also safe as the name of a directory.
    fileprivate static var certificateName: Self {
        Self(placeholder: "NAME", expectation: "a name of letters, digits, '-', '_' and '.', at most 64 of them") {
            let isPlain = $0.allSatisfy { $0.isASCII && ($0.isLetter || $0.isNumber || "-_.:@".contains($0)) }
            return isPlain && (1...64).contains($0.count) && $0 != "." && $0 != ".." ? $0 : nil
        }
    }

    /// A port is ignored, so that the list of `concordd --cluster` can be reused.
    fileprivate static var certificateHost: Self {
        Self(placeholder: "HOST", expectation: "a host name or an IP address") { text in
            let host = (HostAndPort(text) ?? HostAndPort("\(text):1"))?.host ?? text
            #if SocketTransport
                guard CertificateAuthority.alternativeName(host) != nil else { return nil }
            #endif
            return host
        }
    }
}

extension ValueParser where Value == (name: String, host: String) {
    fileprivate static var memberAndHost: Self {
        Self(placeholder: "NAME=HOST", expectation: "a member's name and its host, such as a=10.0.0.1") { text in
            let sides = text.split(separator: "=", omittingEmptySubsequences: false).map(String.init)
            guard sides.count == 2, let name = ValueParser<String>.certificateName.parse(sides[0]) else { return nil }
            return ValueParser<String>.certificateHost.parse(sides[1]).map { (name, $0) }
        }
    }
}

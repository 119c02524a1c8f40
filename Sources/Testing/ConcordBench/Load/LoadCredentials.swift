import ConcordClient
import ConcordCommandLine
import ConcordLinux
import ConcordLoad

/// The TLS context and the token of a load, and the same settings for the client library.
struct LoadCredentials: Sendable {
    private(set) var tls: TLSContext?
    private(set) var token: String?
    private(set) var options = ConcordClient.Options()

    init() {}

    init(usesTLS: Bool, caFile: String?) throws(SystemError) {
        guard usesTLS else { return }
        tls = try TLSContextSource(.client, files: TLSFiles(authorities: caFile)).current
        options.tls.caFile = caFile
    }

    /// Takes the credentials for `--endpoints` from the command line.
    init(_ parsed: ParsedArguments) throws(SystemError) {
        let usesTLS = parsed[BenchDeclaration.endpoints]?.contains { $0.scheme == "https" } ?? false
        try self.init(usesTLS: usesTLS, caFile: parsed[BenchDeclaration.caFile])
        if let file = parsed[BenchDeclaration.tokenFile] { try useToken(in: file) }
    }

    mutating func useToken(in file: String) throws(SystemError) {
        // The library validates the file before any load starts.
        options.tokenFile = file
        token = try TextFile.read(file, bytesMax: 4096).filter { !$0.isWhitespace }
    }
}

extension LoadPlan {
    mutating func use(_ credentials: LoadCredentials) {
        tls = credentials.tls
        token = credentials.token
    }
}

import ConcordAPI
import ConcordClient
import ConcordCommandLine

/// What `concord lock` passes to its child, which reads the locks as `InheritedLocks`.
struct LockEnvironment {
    static let periodName = "CONCORD_PERIOD"
    static let occurrenceName = "CONCORD_OCCURRENCE"
    static let permitsName = "CONCORD_SEMAPHORE"

    let inherited: InheritedLocks
    private(set) var tokens: [FencingTokenText]
    /// The semaphores of which enclosing commands hold a permit.
    var permits: [NodePath]
    var cluster: String?
    /// When the period of `--once-per` begins, or the occurrence of `--cron` is due.
    var period: String?
    var occurrence: String?

    init(_ environment: [String: String], for parsed: ParsedArguments) throws(ConcordError) {
        inherited = try InheritedLocks(environment, for: parsed.endpoints, usesTLS: parsed.hasTLSFiles)
        tokens = inherited.tokens
        cluster = inherited.cluster
        permits = (environment[LockEnvironment.permitsName] ?? "").utf8.split(separator: UInt8(ascii: " ")).compactMap {
            try? NodePath(percentEncoded: ArraySlice($0))
        }
    }

    /// Adds `lock` as the innermost lock.
    mutating func enter(_ lock: FencingTokenText) {
        tokens.insert(lock, at: 0)
    }

    /// Keeps the locks of an enclosing command that has reached this cluster by other URLs.
    mutating func adoptInherited(ifOf cluster: String?) {
        if let doubtful = inherited.doubtful, doubtful.cluster == cluster { tokens += doubtful.tokens }
    }

    /// Returns the tokens to send with writes: those in `shown`, plus the inherited tokens of any other locks.
    func tokens(adding shown: [FencingTokenText]) -> [FencingTokenText] {
        shown + tokens.filter { own in !shown.contains { $0.lock == own.lock } }
    }

    var variables: [(name: String, value: String)] {
        func list(_ paths: [NodePath]) -> String {
            paths.map { String(decoding: $0.percentEncoded, as: UTF8.self) }.joined(separator: " ")
        }
        var variables: [(name: String, value: String)] = [
            (InheritedLocks.lockName, list(tokens.map(\.lock))),
            (InheritedLocks.tokenName, tokens.map { "\($0.token)" }.joined(separator: " ")),
            (InheritedLocks.clusterName, cluster ?? ""),
        ]
        if let period { variables.append((LockEnvironment.periodName, period)) }
        if let occurrence { variables.append((LockEnvironment.occurrenceName, occurrence)) }
        if !permits.isEmpty { variables.append((LockEnvironment.permitsName, list(permits))) }
        return variables
    }
}

extension ValueParser where Value == FencingTokenText {
    /// Parses `TOKEN@LOCK`, such as `500@/billing`.
    static var fencingToken: ValueParser<FencingTokenText> {
        ValueParser(placeholder: "TOKEN@LOCK", expectation: "a token and the path of its lock, such as 500@/billing") {
            text in
            guard let at = text.firstIndex(of: "@"), let token = DecimalText.integer(String(text[..<at])), token >= 0,
                let lock = try? NodePath(String(text[text.index(after: at)...])), lock.text != "/"
            else { return nil }
            return FencingTokenText(token: UInt64(token), lock: lock)
        }
    }
}

import ConcordAPI
import ConcordClient
import ConcordCommandLine

/// The locks that `concord lock` passes to its child. `CONCORD_LOCK` holds their percent-encoded paths and
/// `CONCORD_FENCING_TOKEN` their tokens. Both lists are space-separated, innermost lock first.
/// `CONCORD_LOCK_CLUSTER` names the cluster that issued them.
struct LockEnvironment {
    static let lockName = "CONCORD_LOCK"
    static let tokenName = "CONCORD_FENCING_TOKEN"
    static let clusterName = "CONCORD_LOCK_CLUSTER"
    static let periodName = "CONCORD_PERIOD"
    static let occurrenceName = "CONCORD_OCCURRENCE"

    private(set) var tokens: [FencingTokenText]
    var cluster: String?
    /// When the period of `--once-per` begins, or the occurrence of `--cron` is due.
    var period: String?
    var occurrence: String?

    /// Reads the inherited locks. They are ignored if the command line targets a different cluster.
    init(_ environment: [String: String], for parsed: ParsedArguments) throws(ConcordError) {
        guard let locks = LockEnvironment(environment) else {
            throw ConcordError(
                .invalidArgument,
                detail: "\(LockEnvironment.lockName) and \(LockEnvironment.tokenName) are malformed or do not match")
        }
        let around = (environment["CONCORD_ENDPOINTS"] ?? "").split(separator: ",").compactMap {
            ConcordEndpoint(setting: String($0), usesTLS: parsed.hasTLSFiles)
        }
        let isElsewhere = !around.isEmpty && !parsed.endpoints.contains(where: around.contains)
        tokens = isElsewhere ? [] : locks.tokens
        cluster = tokens.isEmpty ? nil : environment[LockEnvironment.clusterName].flatMap { $0.isEmpty ? nil : $0 }
    }

    /// - Returns: `nil` if the two variables are malformed or differ in length.
    init?(_ environment: [String: String]) {
        let paths = (environment[LockEnvironment.lockName] ?? "").split(separator: " ")
        let numbers = (environment[LockEnvironment.tokenName] ?? "").split(separator: " ")
        guard paths.count == numbers.count else { return nil }
        tokens = []
        for (path, number) in zip(paths, numbers) {
            guard let token = UInt64(number), let lock = try? NodePath(percentEncoded: [UInt8](path.utf8)[...]) else {
                return nil
            }
            tokens.append(FencingTokenText(token: token, lock: lock))
        }
    }

    /// Adds `lock` as the innermost lock.
    mutating func enter(_ lock: FencingTokenText) {
        tokens.insert(lock, at: 0)
    }

    /// Returns the tokens to send with writes: those in `shown`, plus the inherited tokens of any other locks.
    func tokens(adding shown: [FencingTokenText]) -> [FencingTokenText] {
        shown + tokens.filter { own in !shown.contains { $0.lock == own.lock } }
    }

    var variables: [(name: String, value: String)] {
        [
            (
                LockEnvironment.lockName,
                tokens.map { String(decoding: $0.lock.percentEncoded, as: UTF8.self) }.joined(separator: " ")
            ),
            (LockEnvironment.tokenName, tokens.map { "\($0.token)" }.joined(separator: " ")),
            (LockEnvironment.clusterName, cluster ?? ""),
        ] + (period.map { [(LockEnvironment.periodName, $0)] } ?? [])
            + (occurrence.map { [(LockEnvironment.occurrenceName, $0)] } ?? [])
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

package import ConcordAPI
import ConcordBytes
package import ConcordModel
import ConcordReplica

/// What logins need of the world. Both functions run beside the event loop.
package struct LoginEnvironment: Sendable {
    package var isSigned: @Sendable (WebToken, LoginKey) -> Bool
    /// Waits for some milliseconds, and then reads an issuer's keys.
    package var readKeys: @Sendable (KeySource, _ pause: UInt64) -> Result<[LoginKey], Problem>

    package init(
        isSigned: @escaping @Sendable (WebToken, LoginKey) -> Bool = { _, _ in false },
        readKeys: @escaping @Sendable (KeySource, UInt64) -> Result<[LoginKey], Problem> = { _, _ in
            .failure(Problem(.internal, "there is no network"))
        }
    ) {
        self.isSigned = isSigned
        self.readKeys = readKeys
    }
}

/// Reads the keys that issuers publish, and logs them, so that every member has them while an issuer is silent.
final class IssuerKeys {
    private struct Issuer {
        var askedAt: UInt64?
        var isBeingRead = false
        /// When the last reading ended, and whether it failed.
        var result: (at: UInt64, isFailure: Bool)?
        var warnedAt: UInt64?
        /// Those who have come since the reading began, which may be too old for them.
        var next: [(Bool) -> Void] = []
    }

    private unowned let gateway: Gateway
    private let requests: OwnRequests
    private var issuers: [KeySource: Issuer] = [:]
    private var waitingCount = 0

    init(_ gateway: Gateway, _ requests: OwnRequests) {
        self.gateway = gateway
        self.requests = requests
    }

    /// Whether a rule has no keys only because nobody has asked its issuer yet.
    func isUnread(_ rule: LoginRule) -> Bool {
        rule.keys.isEmpty && rule.source.map { issuers[$0]?.result == nil } == true
    }

    /// Lets the leader find new and withdrawn keys before any token shows them.
    func tend() {
        guard gateway.member.isLeader else { return }
        for source in gateway.member.access.loginRules.compactMap(\.source) where issuers[source]?.isBeingRead != true {
            let dueAt = issuers[source]?.result.map {
                $0.at + ($0.isFailure ? LoginDeskLimits.retryMilliseconds : LoginDeskLimits.refreshMilliseconds)
            }
            if gateway.now >= dueAt ?? 0 { read(source) }
        }
    }

    /// - Parameter finish: is told whether the rules now have the issuer's present keys.
    func fetch(_ source: KeySource, then finish: @escaping (Bool) -> Void) {
        guard waitingCount < LoginDeskLimits.awaitingKeysMax else { return finish(false) }
        waitingCount += 1
        issuers[source, default: Issuer()].next.append(finish)
        if issuers[source]?.isBeingRead == false { read(source) }
    }

    private func read(_ source: KeySource) {
        let (issuer, used) = (issuers[source] ?? Issuer(), Set(gateway.member.access.loginRules.compactMap(\.source)))
        let pause = issuer.askedAt.map { ($0 + LoginDeskLimits.fetchPauseMilliseconds).reduced(by: gateway.now) } ?? 0
        issuers = issuers.filter { $1.isBeingRead || used.contains($0) }
        issuers[source] = Issuer(
            askedAt: gateway.now + pause, isBeingRead: true, result: issuer.result, warnedAt: issuer.warnedAt)
        let end = { [self] (isCurrent: Bool) in
            issuers[source]?.isBeingRead = false
            issuers[source]?.result = (gateway.now, !isCurrent)
            if issuers[source]?.next.isEmpty == false { read(source) }
            waitingCount -= issuer.next.count
            for finish in issuer.next { finish(isCurrent) }
        }
        let job = Job { [readKeys = gateway.environment.logins.readKeys] in
            readKeys(source, pause)
        } then: { [self] result in
            switch result {
            case .failure(let problem):
                warn(of: source, problem.detail)
                end(false)
            case .success(let keys):
                let isNews = gateway.member.access.loginRules.contains {
                    $0.source == source && Set($0.keys) != Set(keys)
                }
                guard isNews else { return end(true) }
                requests.write(.login(.learnKeys(source, keys))) { end((try? $0.get()) != nil) }
            }
        }
        gateway.networkJobs.append(job)
    }

    private func warn(of source: KeySource, _ reason: String) {
        guard issuers[source]?.warnedAt.map({ gateway.now >= $0 + LoginDeskLimits.retryMilliseconds / 2 }) ?? true
        else { return }
        issuers[source]?.warnedAt = gateway.now
        gateway.notices.append(.issuerSilent(url: String(decoding: source.url, as: UTF8.self), reason: reason))
    }
}

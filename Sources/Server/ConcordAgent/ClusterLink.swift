internal import ConcordAPI
internal import ConcordAgentCore
internal import ConcordBytes
internal import ConcordGateway
internal import ConcordHTTP
internal import ConcordLinux
internal import ConcordModel
internal import Synchronization

/// The agent's connections to the members. It carries out the steps of each `MemberOffer` on its caller's thread.
final class ClusterLink: Sendable {
    private let configured: [MemberURL]
    private let tls: TLSContextSource?
    private let names = HostLookups()
    private let roster: Mutex<MemberRoster<MemberURL>>
    private let cluster = Mutex(AnsweringCluster())
    private let spares = Mutex<[MemberConnection]>([])

    init(_ members: [MemberURL], tls files: TLSFiles) throws(SystemError) {
        configured = members
        tls = members.contains(where: \.usesTLS) ? try TLSContextSource(.client, files: files) : nil
        roster = Mutex(MemberRoster(members, random: SystemRandom.uint64()))
    }

    private var now: UInt64 { SystemClock.boottimeMilliseconds() }

    var awaySince: UInt64? { roster.withLock { $0.awaySince } }

    var members: MemberRoster<MemberURL> { roster.withLock { $0 } }

    var current: MemberURL { roster.withLock { $0.current } }

    /// Tokens never leave TLS, so an agent that was given only https URLs takes no others.
    func follow(_ named: [MemberURL]) {
        let usable = named.filter { url in configured.contains { $0.usesTLS == url.usesTLS } }
        roster.withLock { $0.follow(usable) }
        // A member's name must be known before the agent needs that member.
        for member in configured + usable where !names.knows(member.address) { names.prepare(member.address) }
    }

    func returnHome() {
        let began = now
        guard let home = roster.withLock({ $0.homeToTry(now: began) }) else { return }
        let connection = try? connect(to: home, within: AgentLimits.homecomingMilliseconds)
        let head = try? connection?.send(MemberRequest(method: .get, target: Array("/readyz".utf8))) { [self] in
            now < began + AgentLimits.homecomingMilliseconds
        }
        let isReady = cluster.withLock { head.map($0.isReady) == true }
        roster.withLock { $0.noteHome(isReady: isReady, now: began) }
    }

    func findSurvivor() { if members.needsSurvivor { _ = call(.signOfLife, .ofSurvivors) } }

    // MARK: Requests

    /// Sends a request and reads its whole response.
    func call(_ request: MemberRequest, _ terms: OfferTerms, while isAwaited: @escaping () -> Bool = { true })
        -> AgentCall.Answer
    {
        AgentCall.Answer { () throws(LinkFailure) in
            try exchange(request, terms, while: isAwaited) { connection, head, isWanted throws(LinkFailure) in
                try connection.whole(head, while: isWanted)
            } orRefusal: {
                $0
            }
        }
    }

    /// - Parameter isAwaited: whether the caller still waits. One that has left tells nothing about the member.
    /// - Parameter finish: reads the body of a response below 500.
    /// - Parameter refusal: takes any other response.
    func exchange<Result>(
        _ request: MemberRequest, _ terms: OfferTerms, while isAwaited: @escaping () -> Bool,
        _ finish: (MemberConnection, HTTPResponse, _ isWanted: @escaping () -> Bool) throws(LinkFailure) -> Result,
        orRefusal refusal: (ServiceResponse) -> Result
    ) throws(LinkFailure) -> Result {
        var offer = roster.withLock { MemberOffer(terms, to: $0) }
        while isAwaited() {
            switch roster.withLock({ offer.next(in: &$0, now: now) }) {
            case .end(let answer): return refusal(try answer.get())
            case .ask(let member, let timeout):
                let isWanted = { [self, offer] in roster.withLock { offer.isWorthWaiting($0, now: now) } && isAwaited()
                }
                let (connection, head): (MemberConnection, HTTPResponse)
                var response = ServiceResponse(status: 200, headers: [], body: [])
                do throws(LinkFailure) {
                    connection = try connect(to: member, within: timeout)
                    head = try connection.send(cluster.withLock { $0.shunningAncestors(request) }, while: isWanted)
                    cluster.withLock { $0.note(head) }
                    if head.status >= 500 { response = try connection.whole(head, while: isWanted) }
                } catch {
                    guard isAwaited() else { throw .abandoned }
                    let isSilent = roster.withLock { offer.note(.failure(error), in: &$0, now: now) }
                    if isSilent { spares.withLock { $0.removeAll { $0.member == member } } }
                    continue
                }
                defer { keep(connection) }
                roster.withLock { _ = offer.note(.success(response), in: &$0, now: now) }
                if head.status < 500 { return try finish(connection, head, isWanted) }
            }
        }
        throw .abandoned
    }

    // MARK: Connections

    /// Connections from an address that the machine has lost would only time out.
    func dropConnections() { spares.withLock { $0 = [] } }

    /// A connection that has shown a replaced certificate takes no further request.
    func rereadCertificates() { _ = tls?.refreshed() }

    private func connect(to member: MemberURL, within timeout: UInt64) throws(LinkFailure) -> MemberConnection {
        while let spare = takeSpare(to: member) {
            if spare.isReusable, spare.tls == nil || spare.tls === tls?.current { return spare }
        }
        do throws(SystemError) {
            return try MemberConnection(
                to: member, at: try names.resolve(member.address, timeout: timeout),
                tls: member.usesTLS ? tls?.refreshed() : nil, timeoutMilliseconds: timeout)
        } catch {
            throw .unsent("\(error)")
        }
    }

    private func takeSpare(to member: MemberURL) -> MemberConnection? {
        spares.withLock { spares in spares.lastIndex { $0.member == member }.map { spares.remove(at: $0) } }
    }

    private func keep(_ connection: MemberConnection) {
        guard connection.isReusable else { return }
        spares.withLock { $0 = $0.suffix(AgentLimits.spareConnectionsMax - 1) + [connection] }
    }
}

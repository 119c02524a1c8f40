package import ConcordLinux
package import ConcordText
internal import Synchronization

/// A member's TLS contexts. A dedicated thread reloads them, because reading files can block.
package final class ServerTLS: Sendable {
    package struct Port: Sendable {
        package let name: String
        package let source: TLSContextSource
        package let isRequired: Bool
    }

    package let clients: Port?
    package let peers: Port?
    /// The contexts for the `https` URLs of `--join`.
    package let joinTargets: [HostAndPort: TLSContextSource]
    private let reloadRequests: Wakeup
    private let hasReloaded = Atomic<Bool>(false)
    private let log: Logger

    /// - Parameter wakeup: signalled after each reload.
    package init(_ configuration: TLSConfiguration, name: String, waking wakeup: Wakeup, log: Logger)
        throws(SystemError)
    {
        clients = try configuration.clients.map { port throws(SystemError) in
            Port(name: "client", source: try TLSContextSource(.server, files: port.files), isRequired: port.isRequired)
        }
        peers = try configuration.peers.map { port throws(SystemError) in
            let source = try TLSContextSource(.peer(name: name), files: port.files)
            return Port(name: "peer", source: source, isRequired: port.isRequired)
        }
        if configuration.joinTargets.isEmpty {
            joinTargets = [:]
        } else {
            let source = try TLSContextSource(.client, files: TLSFiles(authorities: configuration.joinAuthorities))
            joinTargets = Dictionary(uniqueKeysWithValues: configuration.joinTargets.map { ($0, source) })
        }
        reloadRequests = try Wakeup()
        self.log = log
        for port in ports where !port.isRequired {
            log.warning(
                "plaintext_accepted",
                [("port", .text(port.name)), ("advice", "once everyone uses TLS, restart without the 'optional' mode")])
        }
        if !ports.isEmpty { _ = try Thread.start(name: "tls") { [self] in reloadForever(waking: wakeup) } }
    }

    private var ports: [Port] { [clients, peers].compactMap(\.self) }

    /// When the certificates of each port expire, in Unix seconds.
    package var expiries: [(port: String, seconds: Int64)] { ports.map { ($0.name, $0.source.current.expiry) } }

    /// Throws if a start would fail on the files as they are now. It reads them, and changes nothing.
    package func checkFiles() throws(SystemError) {
        for port in ports { try port.source.checkFiles() }
    }

    package func requestReload() { reloadRequests.signal() }

    /// Returns whether the files have been read again since the last call.
    package func takeReload() -> Bool {
        hasReloaded.load(ordering: .relaxed) && hasReloaded.exchange(false, ordering: .acquiring)
    }

    private func reloadForever(waking wakeup: Wakeup) {
        var throttle = LogThrottle(intervalMilliseconds: 3_600_000)
        while true {
            warnAboutDefect(&throttle)
            warnAboutExpiry(&throttle)
            _ = reloadRequests.wait(milliseconds: ServerLimits.certificateReloadMilliseconds)
            if !ports.map(reload).contains(false) { log.resolve("tls_reload_failed") }
            hasReloaded.store(true, ordering: .releasing)
            wakeup.signal()
        }
    }

    /// Returns whether the files are valid.
    private func reload(_ port: Port) -> Bool {
        do throws(SystemError) {
            if try port.source.reload() { log.info("tls_reloaded", [("port", .text(port.name))]) }
            return true
        } catch {
            log.warning(
                "tls_reload_failed",
                [
                    ("port", .text(port.name)), ("reason", "\(error)"),
                    ("advice", "the previous certificates stay in use: correct the files before this member restarts"),
                ])
            return false
        }
    }

    private func warnAboutDefect(_ throttle: inout LogThrottle) {
        guard let defect = clients?.source.current.defect() else { return log.resolve("certificate_unusable") }
        guard throttle.admit(defect, now: SystemClock.monotonicMilliseconds()) != nil else { return }
        log.warning(
            "certificate_unusable",
            [("reason", .text(defect)), ("advice", "clients will probably refuse to connect: correct the file")])
    }

    private func warnAboutExpiry(_ throttle: inout LogThrottle) {
        for (port, expiry) in expiries {
            let seconds = max(0, expiry - Certificate.now)
            guard seconds < ServerLimits.certificateWarningSeconds,
                throttle.admit(port, now: SystemClock.monotonicMilliseconds()) != nil
            else { continue }
            log.warning(
                "certificate_expires",
                [
                    ("port", .text(port)), ("hours_left", .number(UInt64(seconds / 3600))),
                    ("advice", "renew the certificate or its authority: once it has expired, nobody can connect"),
                ])
        }
    }
}

internal import ConcordAPI
internal import ConcordDrivers
internal import ConcordGateway
internal import ConcordLinux

extension ServerLoop {
    /// Logs what the gateway has to say, and passes its jobs to the worker.
    func drainGateway() {
        if !gateway.jobs.isEmpty {
            clientWorker.add(gateway.jobs)
            gateway.jobs = []
        }
        if !gateway.networkJobs.isEmpty {
            ingress.networkWorker.add(gateway.networkJobs)
            gateway.networkJobs = []
        }
        guard !gateway.notices.isEmpty else { return }
        for notice in gateway.notices { report(notice) }
        gateway.notices = []
    }

    private func report(_ notice: GatewayNotice) {
        switch notice {
        case .audit(let entry): ingress.auditLog?.append(entry)
        case .slowRequest(let request):
            let result: (StaticString, LogValue) =
                request.status.map { ("status", .number(UInt64($0))) } ?? ("result", .text(request.result ?? ""))
            log.warning(
                "slow_request",
                [
                    ("method", .text(request.method)), ("path", .text(TokenText.redacted(request.path))), result,
                    ("milliseconds", .number(request.milliseconds)), ("queued_ms", .number(request.queuedMilliseconds)),
                    ("client", .text(request.address ?? "")), ("repeated", .number(request.repeatedCount)),
                ])
        case .clientDropped(let event, let address, let reason):
            guard let repeated = dropThrottle.admit("\(event) \(reason)", now: now) else { return }
            log.info(event, [("address", .text(address)), ("reason", .text(reason)), ("repeated", .number(repeated))])
        case .registrationRefused(let address, let reason):
            guard let repeated = throttle.admit(reason, now: now) else { return }
            log.warning(
                "registration_refused",
                [("address", .text(address)), ("reason", .text(reason)), ("repeated", .number(repeated))])
        case .loginRefused(let address, let reason):
            // Strangers could vary without end what the reason quotes from the token.
            let cause = reason.split(separator: "'", omittingEmptySubsequences: false).last ?? ""
            guard let repeated = throttle.admit("login from \(address)\(cause)", now: now) else { return }
            log.warning(
                "login_refused",
                [("address", .text(address)), ("reason", .text(reason)), ("repeated", .number(repeated))])
        case .issuerSilent(let url, let reason):
            log.warning("login_keys_unread", [("url", .text(url)), ("reason", .text(reason))])
        case .backupEnded(let bytes, let milliseconds, let abortReason):
            let fields: [(StaticString, LogValue)] = [
                ("bytes", .number(bytes)), ("milliseconds", .number(milliseconds)),
            ]
            guard let abortReason else { return log.info("backup_sent", fields) }
            log.warning("backup_cut", fields + [("reason", .text(abortReason))])
        }
    }
}

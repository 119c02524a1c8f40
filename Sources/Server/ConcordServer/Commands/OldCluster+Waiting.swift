internal import ConcordBackup
internal import ConcordCommandLine
internal import ConcordDrivers
internal import ConcordHTTP
internal import ConcordLinux
internal import ConcordRaft
internal import ConcordReplica
internal import ConcordText

extension OldCluster {
    private static let answerMilliseconds: UInt64 = 1000

    /// Returns once the old cluster has been without a quorum for `wait`, as far as this machine can tell.
    func awaitEnd(for wait: Duration) throws(OfflineFailure) {
        try requireSilence()
        guard wait > .zero else { return }
        StandardStream.error.write(
            "concordd restore: waiting \(DecimalText.text(wait)) for the old cluster's last leases to end\n")
        let end = SystemClock.monotonicMilliseconds() + UInt64(wait.wholeMilliseconds)
        guard let pause = try? Wakeup() else { throw OfflineFailure(exit: .failed, message: "too many open files") }
        while case let now = SystemClock.monotonicMilliseconds(), now < end {
            _ = pause.wait(milliseconds: Int32(min(end - now, Self.answerMilliseconds)))
            try requireSilence()
        }
    }

    private func requireSilence() throws(OfflineFailure) {
        let urls = clientURLs.compactMap { EndpointURL($0) }
        guard let url = urls.first(where: { (try? isReady($0)) == true }) else { return }
        throw OfflineFailure(
            exit: .inUse,
            message: "the old cluster still has a quorum, and serves at \(url). Stop its members before you take over, "
                + "or use --drill. Nothing was created")
    }

    /// The certificate is not checked: the request has no secret, and a false answer only stops the restore.
    private func isReady(_ url: EndpointURL) throws(SystemError) -> Bool {
        var options = TLSSession.ClientOptions()
        options.verifies = false
        let context = url.scheme == "https" ? try TLSContext(.client, identity: nil, authorities: nil) : nil
        let stream = try BlockingStream.connect(
            to: url.address, tls: context, options: options, timeoutMilliseconds: Self.answerMilliseconds)
        let request = "GET /readyz HTTP/1.1\r\nHost: \(url.address)\r\nConnection: close\r\n\r\n"
        let response = try stream.response(
            to: Array(request.utf8), deadline: SystemClock.monotonicMilliseconds() + Self.answerMilliseconds)
        let theirs = response.headers.first("concord-cluster").flatMap {
            ClusterID(String(decoding: $0, as: UTF8.self))
        }
        return response.status == 200 && theirs.map(stillServes) == true
    }
}

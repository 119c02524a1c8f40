internal import ConcordAPI
internal import ConcordBytes
internal import ConcordGateway
internal import ConcordHTTP
internal import ConcordLinux
internal import ConcordModel
internal import ConcordProbe
internal import ConcordText

extension LoginEnvironment {
    static let system = LoginEnvironment { token, key in
        key.scheme.verifies(token.signature, of: token.signed, key: key.material)
    } readKeys: { source, pause in
        // It is never signalled, and only used to sleep.
        _ = (try? Wakeup())?.wait(milliseconds: Int32(clamping: pause))
        return Result { () throws(Problem) in try WebKeySet(parsing: source.read()).usableKeys(mayBeEmpty: true) }
    }
}

extension LoginKey {
    fileprivate var scheme: SignatureScheme {
        let digest = "SHA" + algorithm.name.suffix(3)
        return switch algorithm {
        case .rs256, .rs384, .rs512: .rsa(digest: digest, isPSS: false, exponent: exponent)
        case .ps256, .ps384, .ps512: .rsa(digest: digest, isPSS: true, exponent: exponent)
        case .es256: .ecdsa(digest: digest, curve: "P-256")
        case .es384: .ecdsa(digest: digest, curve: "P-384")
        case .es512: .ecdsa(digest: digest, curve: "P-521")
        case .edDSA: .ed25519
        }
    }
}

extension KeySource {
    /// Follows no redirect, since only the rule may say where keys come from.
    fileprivate func read() throws(Problem) -> [UInt8] {
        let probe = try request()
        let progress: HTTPResponseProgress
        do { progress = try exchange(probe) } catch { throw Problem(.internal, "\(error)") }
        guard case .response(let response) = progress else {
            throw Problem(.internal, "the answer is not HTTP, or is longer than \(WebKeySet.bytesMax >> 10) KiB")
        }
        guard response.status == 200 else { throw Problem(.internal, "the answer has the status \(response.status)") }
        return response.body
    }

    private func exchange(_ probe: Probe) throws(SystemError) -> HTTPResponseProgress {
        let trusted = authorities.isEmpty ? nil : PEMFile(path: "the rule's authorities", bytes: authorities)
        let stream = try BlockingStream.connect(
            to: HostAndPort(host: probe.host, port: probe.port),
            tls: probe.tls == nil ? nil : try TLSContext(.client, identity: nil, authorities: trusted),
            timeoutMilliseconds: Self.patienceMilliseconds)
        let deadline = SystemClock.monotonicMilliseconds() + Self.patienceMilliseconds
        var output = ProbeExchange(probe)?.output ?? ByteQueue()
        try stream.sendAll(&output, deadline: deadline)
        var (parser, input) = (HTTPResponseParser(limits: HTTPLimits(bodyBytesMax: WebKeySet.bytesMax)), ByteQueue())
        let scratch = ScratchBuffer()
        while try stream.receive(into: &input, scratch: scratch, deadline: deadline) {
            let progress = parser.parse(&input)
            guard case .needMore = progress else { return progress }
            guard SystemClock.monotonicMilliseconds() < deadline else { throw .timeout("receive") }
        }
        return parser.endOfInput()
    }
}

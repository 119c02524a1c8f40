internal import ConcordCommandLine
internal import ConcordEtcd

// The flags of etcd's protocol.

extension ServerFlags {
    private static let etcd = Switch(
        "etcd", environment: "CONCORD_ETCD", help: "also serve etcd's clients on the client port, by gRPC and JSON")
    private static let progressInterval = Flag(
        "etcd-progress-interval", environment: "CONCORD_ETCD_PROGRESS_INTERVAL",
        .duration(in: .milliseconds(100)...(.seconds(86_400))), default: "5s",
        help: "how often a quiet etcd watch with progress_notify is told the revision")
    private static let etcdVersion = Flag(
        "etcd-version", environment: "CONCORD_ETCD_VERSION",
        ValueParser(placeholder: "VERSION", expectation: "a release of etcd 3, such as 3.6.8") { text -> String? in
            let numbers = text.split(separator: ".", omittingEmptySubsequences: false).map { UInt16($0) }
            let plain = numbers.compactMap { $0.map(String.init) }.joined(separator: ".")
            return numbers.count == 3 && numbers[0] == 3 && plain == text ? text : nil
        }, default: EtcdSettings.defaultVersion, help: "the release of etcd that its clients are told of")
    static let devEtcd = Switch("etcd", help: "also serve etcd's clients, on each member's port")

    static var etcdFlags: [any FlagProtocol] { [etcd, progressInterval, etcdVersion] }

    static func readEtcd(from arguments: ParsedArguments, into configuration: inout ServerConfiguration) {
        configuration.etcd.progressMilliseconds = UInt64(arguments[progressInterval].wholeMilliseconds)
        configuration.etcd.version = arguments[etcdVersion]
        configuration.servesEtcd = arguments[etcd]
    }
}

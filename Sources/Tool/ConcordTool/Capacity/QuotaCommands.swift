import ConcordAPI
import ConcordClient
import ConcordCommandLine
import ConcordModel

extension ToolDeclaration {
    static let quotaPrefix = Argument("PREFIX", .text.named("PREFIX"), help: keyPrefixHelp)
    static let quotaBytes = OptionalFlag(
        "bytes", ValueParser.size(in: 1...(1 << 50)).off(as: 0), help: "The most bytes, as 'concord du' counts.")
    static let quotaKeys = OptionalFlag(
        "keys", ValueParser.integer(in: 1...(1 << 50)).off(as: 0), help: "The most keys.")
    static let quotaWritten = OptionalFlag(
        "written", ValueParser.size(in: 1...(1 << 50)).off(as: 0),
        help: "The most bytes written in a minute, which bounds its use of the history.")

    static let quota = CommandDeclaration(
        "quota", summary: "Limits what a prefix may hold, so that one program cannot starve the others.",
        subcommands: [
            CommandDeclaration(
                "set", summary: "Sets the limits that are named, and keeps the others.",
                discussion: """
                    Quotas may be nested, and a write must keep all of them. Deleting always works. The value 'off' \
                    lifts one limit.
                    """,
                arguments: [quotaPrefix], flags: [quotaBytes, quotaKeys, quotaWritten],
                examples: [
                    .init(
                        "quota set /billing/ --bytes 100MiB --keys 50000",
                        "Limit a subtree, also for ZooKeeper's clients"),
                    .init("quota set consul:app/ --written 10MiB", "Slow down a program that overwrites large keys"),
                ]),
            CommandDeclaration(
                "list", summary: "Lists the quotas, and how much of each is used.",
                examples: [.init("quota list", "See who is near a limit")]),
            CommandDeclaration(
                "remove", summary: "Removes the quota of a prefix.", arguments: [quotaPrefix],
                examples: [.init("quota remove /billing/", "Lift its limits")]),
        ])
}

extension Tool {
    func manageQuotas() async throws(ConcordError) -> ExitCode {
        guard parsed.command.last != "list" else {
            show(try await request(QuotaListDocument.self, "GET", "/v1/quotas"))
            return .success
        }
        let prefix = parsed[ToolDeclaration.quotaPrefix]
        var change = TransportRequest(method: "DELETE", target: "/v1/quotas?prefix=\(URLComponent.encoded(prefix))")
        if parsed.command.last == "set" {
            let given = [ToolDeclaration.quotaBytes, ToolDeclaration.quotaKeys, ToolDeclaration.quotaWritten].map {
                parsed[$0].map { UInt64($0) }
            }
            guard given.contains(where: { $0 != nil }) else { return failUsage("give --bytes, --keys or --written") }
            let old =
                try await quotas(of: KeyPrefix(text: Array(prefix.utf8))?.text ?? prefix).first?.limits
            let limits = zip(given, [old?.bytes, old?.keys, old?.writtenBytesPerMinute]).map {
                $0 == 0 ? nil : $0 ?? $1
            }
            if limits.contains(where: { $0 != nil }) {
                change.method = "PUT"
                change.body = JSONDocument.encode(
                    QuotaRequest(bytes: limits[0], keys: limits[1], writtenBytesPerMinute: limits[2]))
            }
        }
        let changed = try Tool.decode(QuotaDocument.self, await client.send(change))
        if change.body != nil { show(QuotaListDocument(quotas: try await quotas(of: changed.prefix))) }
        return .success
    }

    private func quotas(of prefix: String) async throws(ConcordError) -> [QuotaDocument] {
        try await request(QuotaListDocument.self, "GET", "/v1/quotas").quotas.filter {
            $0.prefix.utf8.elementsEqual(prefix.utf8)
        }
    }

    private func show(_ list: QuotaListDocument) {
        guard !isJSON else { return console.print(ToolJSON.text(of: list)) }
        var table = TextTable([("PREFIX", .left), ("BYTES", .right), ("KEYS", .right), ("WRITTEN A MINUTE", .right)])
        for quota in list.quotas {
            func cell(_ figure: KeyPath<QuotaRequest, UInt64?>, _ text: (UInt64) -> String) -> String {
                let parts = [quota.used?[keyPath: figure], quota.limits[keyPath: figure]].compactMap { $0 }
                return parts.isEmpty ? "-" : parts.map(text).joined(separator: " of ")
            }
            table.append([
                Tool.sanitized(quota.prefix), cell(\.bytes, SizeText.text), cell(\.keys) { "\($0)" },
                cell(\.writtenBytesPerMinute, SizeText.text),
            ])
        }
        console.write([UInt8](table.text(console.style).utf8))
    }
}

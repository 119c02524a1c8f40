import ConcordAPI
import ConcordClient
import ConcordCommandLine
import ConcordModel

extension ToolDeclaration {
    static let settingName = OptionalArgument("NAME", .text.named("NAME"), help: "The setting. Omit it to show all.")
    static let settingValue = OptionalArgument(
        "VALUE", .text.named("VALUE"), help: "Its new value: a number, a size such as 64MiB, or a time such as 10m.")

    static let settings = CommandDeclaration(
        "settings", summary: "Shows or changes the cluster's settings.",
        discussion: """
            A change holds on all members at once. IN FORCE shows a limit that is lower than its setting, because the \
            members' memory or disks have no room for more.
            """,
        arguments: [settingName, settingValue],
        examples: [
            .init("settings", "Show all"), .init("settings state_bytes_max", "Print one, as a number"),
            .init("settings history_bytes_max 1GiB", "Keep more history"),
        ])
}

extension Tool {
    func manageSettings() async throws(ConcordError) -> ExitCode {
        let target = "/v1/cluster/settings"
        let name = parsed[ToolDeclaration.settingName].map {
            $0.lowercased().split(separator: "-").joined(separator: "_")
        }
        var document = try await request(SettingsDocument.self, "GET", target)
        if let name {
            guard document.settings[name] != nil else {
                return failUsage("there is no setting '\(Tool.sanitized(name))'; 'concord settings' lists them")
            }
            if let text = parsed[ToolDeclaration.settingValue] {
                guard let value = SettingUnit(name).parse(text) else {
                    return failUsage("\(name) takes \(SettingUnit(name).example), not '\(Tool.sanitized(text))'")
                }
                let body = JSONDocument.encode(SettingsRequest(settings: [name: value]))
                _ = try await client.send(TransportRequest(method: "PUT", target: target, body: body))
                document.settings[name] = value
            }
            document.settings = document.settings.filter { $0.key == name }
        }
        if isJSON {
            console.print(ToolJSON.text(of: document))
        } else if let name, parsed[ToolDeclaration.settingValue] == nil {
            console.print("\(document.settings[name] ?? 0)")
        } else {
            let sampler = TopSampler(transport: transport, endpoints: client.endpoints, timeout: options.attemptTimeout)
            let statuses = await sampler.statuses(of: client.endpoints).map(\.status)
            show(document, statuses.max { $0.appliedIndex < $1.appliedIndex })
        }
        return .success
    }

    private func show(_ document: SettingsDocument, _ status: StatusDocument?) {
        let inForce = [
            "state_bytes_max": status?.stateBytesMax, "state_nodes_max": status?.stateNodesMax,
            "history_bytes_max": status?.historyBytesMax,
        ]
        var table = TextTable([("NAME", .left), ("VALUE", .right), ("DEFAULT", .right), ("IN FORCE", .right)])
        for (name, value) in document.settings.sorted(by: { $0.key < $1.key }) {
            let lower = inForce[name]?.flatMap { $0 < value ? $0 : nil }
            let usual = Setting.allCases.first { $0.name == name }?.defaultValue
            table.append([Tool.sanitized(name)] + [value, usual, lower].map { $0.map(SettingUnit(name).text) ?? "" })
        }
        console.write([UInt8](table.text(console.style).utf8))
    }
}

/// What a setting counts, as its name tells.
private enum SettingUnit {
    case bytes, milliseconds, number

    init(_ name: String) { self = name.contains("_bytes") ? .bytes : name.hasSuffix("_ms") ? .milliseconds : .number }

    var example: String {
        switch self {
        case .bytes: "a size such as 64MiB"
        case .milliseconds: "a time such as 10m"
        case .number: "a number"
        }
    }

    func parse(_ text: String) -> UInt64? {
        if let number = UInt64(text) { return number }
        let compact = text.filter { $0 != " " }
        switch self {
        case .bytes: return ValueParser.size().parse(compact).map { UInt64($0) }
        case .milliseconds: return ValueParser.duration().parse(compact).map { UInt64($0.wholeMilliseconds) }
        case .number: return nil
        }
    }

    func text(_ value: UInt64) -> String {
        switch self {
        case .bytes: SizeText.text(value)
        case .milliseconds: DurationText.text(milliseconds: value)
        case .number: "\(value)"
        }
    }
}

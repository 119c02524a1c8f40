import ConcordAPI
import ConcordHTTP
import ConcordModel
import ConcordReplica

// Handlers for cluster information, settings, and this member's status and health.

extension Endpoints {
    func readCluster(_ request: HTTPRequest, _ parameters: QueryParameters) -> EndpointDecision {
        .submit(
            .cluster, timeoutMilliseconds: parameters.timeoutMilliseconds, PendingReply(.cluster, .root, request))
    }

    func readSettings(_ request: HTTPRequest, _ parameters: QueryParameters) -> EndpointDecision {
        .submit(
            .read(.settings, parameters.consistency, minimum: .zero),
            timeoutMilliseconds: parameters.timeoutMilliseconds, PendingReply(.settings, .root, request))
    }

    func changeSettings(_ request: HTTPRequest, _ parameters: QueryParameters) throws(Problem) -> EndpointDecision {
        try EndpointLimits.check(documentOf: request)
        let document = try JSONDocument.decodeRequest(SettingsRequest.self, from: request.body)
        guard !document.settings.isEmpty else {
            throw Problem(.invalidRequest, "the body names no setting; send {\"settings\":{\"name\":number}}")
        }
        var values: [SettingValue] = []
        // Iterate in a fixed order, because dictionary order differs between processes.
        for setting in Setting.allCases {
            guard let value = document.settings[setting.name] else { continue }
            let range = setting.apiRange
            guard range.contains(value) else {
                throw Problem(
                    .invalidRequest, "\(setting.name) must be from \(range.lowerBound) to \(range.upperBound)")
            }
            values.append(SettingValue(setting, value))
        }
        if values.count < document.settings.count {
            let known = Setting.allCases.map(\.name)
            let unknown = document.settings.keys.filter { !known.contains($0) }.sorted().first ?? ""
            let advice = NameSuggestion.advice(for: [UInt8](unknown.utf8)[...], among: known)
            throw Problem(.invalidRequest, "unknown setting \(advice)")
        }
        return try write(.changeSettings(values), .changeSettings(values), .root, request, parameters)
    }

    // MARK: Local endpoints

    func status(_ request: HTTPRequest, _ localMember: LocalMember) -> ImmediateReply {
        let view = localMember.status
        let reason: String? =
            switch localMember.readiness {
            case .ready: nil
            case .notReady(let reason): reason
            }
        var document = StatusDocument(
            member: view.memberText, name: view.name, boot: view.boot, clusterID: view.clusterText,
            role: view.roleName, term: view.termNumber, leader: view.leaderText, leaderURL: view.leaderClientURL,
            commitIndex: view.commitNumber, appliedIndex: view.appliedNumber, lastIndex: view.lastNumber,
            revision: view.revision.rawValue, epoch: view.epoch.rawValue,
            clusterClockMilliseconds: view.clusterClock, stateHash: HexadecimalText.text(view.stateHash),
            nodesCount: view.nodesCount, waitingRequests: UInt64(clamping: view.waitingRequests),
            agreement: view.agreement.rawValue, comparedIndex: view.comparedNumber, ready: reason == nil,
            reason: reason, version: settings.version, build: settings.build, featureLevel: view.featureLevel,
            stateBytes: view.stateBytes, stateBytesMax: view.stateBytesMax, stateNodesMax: view.stateNodesMax)
        document.historyBytes = view.history?.bytes
        document.historyBytesMax = view.history?.bytesMax
        let access = localMember.access
        document.anonymousWrites = access.allowsAnonymousWrites && (access.isEnabled || !settings.requiresTokens)
        return ImmediateReply(document, to: request)
    }

    func version(_ request: HTTPRequest, _ localMember: LocalMember) -> ImmediateReply {
        ImmediateReply(
            VersionDocument(
                version: settings.version, build: settings.build, featureLevel: ModelLimits.featureLevel,
                clusterFeatureLevel: localMember.status.featureLevel),
            to: request)
    }

    /// Handles `/livez`, which shows only that the event loop is running.
    func live(_ request: HTTPRequest) -> ImmediateReply {
        ImmediateReply(HealthDocument(status: "alive"), to: request)
    }

    func ready(_ request: HTTPRequest, _ localMember: LocalMember) -> ImmediateReply {
        switch localMember.readiness {
        case .ready: ImmediateReply(HealthDocument(status: "ready"), to: request)
        case .notReady(let reason): ImmediateReply(Problem(.recovering, reason), to: request)
        }
    }
}

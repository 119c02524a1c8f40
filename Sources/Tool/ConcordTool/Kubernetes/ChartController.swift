#if SocketTransport
    import ConcordClient
    import ConcordCommandLine
    import Foundation

    /// Looks at an installation, takes the step that `ChartPlan` decides on, and looks again.
    struct ChartController {
        /// The facts, and the objects from which they were read.
        private struct Sight {
            var facts: ChartFacts
            var record: KubernetesObject?
            var set: KubernetesObject
            var restorer: KubernetesObject?
            var pods: [Int: KubernetesObject] = [:]
            var claims: [Int: KubernetesObject] = [:]
        }

        private static let restoreLabel = "concord-restore"

        private let release: ChartRelease
        private let parsed: ParsedArguments
        private let api: KubernetesAPI
        private let keys: ChartKeys
        private let tokens: ChartTokens
        private var notes: ChangeNotes
        /// The client, and the token, authorities and scale for which it was made.
        private var connection: (client: ConcordClient, purpose: [String])?
        /// Whether the cluster has refused the token with which the controller and new members ask it.
        private var isRefused = false

        init(_ release: ChartRelease, tool: Tool) throws(ConcordError) {
            self.release = release
            parsed = tool.parsed
            api = try KubernetesAPI(
                namespace: release.namespace, account: tool.parsed[KubernetesDeclaration.accountDirectory],
                environment: tool.environment)
            keys = ChartKeys(release: release, api: api, tool: tool)
            tokens = ChartTokens(release: release, api: api, tool: tool, caFile: keys.caFile)
            notes = ChangeNotes(tool)
        }

        mutating func run() async {
            repeat {
                do throws(ConcordError) {
                    try await step()
                    notes.note(nil, about: "failure")
                } catch {
                    notes.note(error.description, about: "failure")
                }
            } while (try? await Task.sleep(for: ChartLimits.pause)) != nil
        }

        private mutating func step() async throws(ConcordError) {
            let record = try await api.get("secrets/\(release.name)-cluster")
            let stage = ChartStage(id: record?.word("id"))
            let trust = stage == .absent ? nil : try await keys.maintain(isNew: false, &notes)
            var sight = try await look(record: record)
            sight.facts.stage = stage
            if stage == .absent {
                sight.facts.hasLostRecord = try await api.get("secrets/\(release.name)-admin") != nil
            }
            isRefused = false
            // The cluster is asked last, because the steps that can cost the quorum rest on its answer.
            if let trust, stage != .restoring { sight.facts.cluster = await ask(sight, trusting: trust) }
            let action = ChartPlan.next(sight.facts)
            notes.note(words(for: action, sight.facts), about: "step")
            var failure: ConcordError?
            do throws(ConcordError) {
                try await take(action, sight)
            } catch {
                failure = error
            }
            if case .running(let id) = stage, let record, let trust {
                try await tokens.maintain(
                    cluster: id, record: record, trust: trust, scale: sight.facts.scale, replacesJoinToken: isRefused,
                    &notes)
            }
            if let failure { throw failure }
        }

        // MARK: Looking

        private func look(record: KubernetesObject?) async throws(ConcordError) -> Sight {
            guard let set = try await api.get("statefulsets/\(release.name)"), set.isObserved else {
                throw ConcordError(.notFound, detail: "waiting for Kubernetes to take up the StatefulSet")
            }
            var sight = Sight(
                facts: ChartFacts(wanted: parsed[KubernetesDeclaration.replicas]), record: record, set: set)
            sight.facts.backup = parsed[KubernetesDeclaration.backup]
            sight.facts.spentBackup = record?.word("restored")
            sight.facts.scale = set.spec?.replicas ?? 1
            sight.facts.isSettled = set.status?.availableReplicas ?? 0 >= sight.facts.scale
            if sight.facts.backup != nil {
                sight.restorer = try await api.get("deployments/\(release.name)-restore")
                if let restorer = sight.restorer {
                    let hasPods = try await !api.list("pods", of: "\(release.name)-restore").isEmpty
                    let isDone =
                        restorer.isObserved && restorer.status?.readyReplicas ?? 0 > 0
                        && restorer.status?.updatedReplicas == 1
                    sight.facts.restorer =
                        restorer.spec?.replicas == 0 ? (hasPods ? .stopping : .off) : (isDone ? .done : .working)
                }
            }
            // Claims come before pods, so that an old pod's exit is never taken for that of a new claim's member.
            for claim in try await api.list("persistentvolumeclaims", of: release.name) {
                guard let number = release.number(of: claim.metadata.name, as: release.claim) else { continue }
                sight.claims[number] = claim
                sight.facts.claims.insert(number)
                if claim.metadata.deletionTimestamp != nil {
                    sight.facts.leavingClaims.insert(number)
                } else if number == 0 {
                    sight.facts.hasRestoreClaim = claim.metadata.labels?[Self.restoreLabel] != nil
                }
            }
            for pod in try await api.list("pods", of: release.name) {
                guard let number = release.number(of: pod.metadata.name, as: release.pod) else { continue }
                let revision = pod.metadata.labels?["controller-revision-hash"]
                sight.pods[number] = pod
                sight.facts.pods[number] = ChartFacts.Pod(
                    Self.state(of: pod), isOutdated: revision != set.status?.updateRevision)
            }
            return sight
        }

        /// The names of the containers are those in the chart's `members.yaml`.
        private static func state(of pod: KubernetesObject) -> ChartFacts.Pod.State {
            if pod.metadata.deletionTimestamp != nil { return .terminating }
            if pod.status?.conditions?.contains(where: { $0.type == "Ready" && $0.status == "True" }) == true {
                return .ready
            }
            let all = (pod.status?.initContainerStatuses ?? []) + (pod.status?.containerStatuses ?? [])
            func container(_ name: String) -> KubernetesObject.Container? { all.first { $0.name == name } }
            if container("volume")?.state?.terminated?.message == "empty",
                container("wait")?.state?.terminated?.exitCode != 0
            {
                return .empty
            }
            guard let member = container("concord") else { return .down }
            if member.started == true { return .unready }
            // The exit code of `concordd` for a member that was removed.
            return (member.state?.terminated ?? member.lastState?.terminated)?.exitCode == 69 ? .removed : .down
        }

        private mutating func ask(_ sight: Sight, trusting trust: String) async -> ChartFacts.Cluster? {
            guard let token = sight.record?.word("join.token") ?? sight.record?.word("admin.token") else { return nil }
            let count = min(max(sight.facts.scale, 1), ChartLimits.membersMax)
            let purpose = [token, trust, "\(count)", sight.facts.stage.id]
            do throws(ConcordError) {
                if connection?.purpose != purpose {
                    connection?.client.shutdown()
                    connection = nil
                    connection = (try release.client(of: 0..<count, token: token, caFile: keys.caFile), purpose)
                }
                guard let client = connection?.client else { return nil }
                // A member with a port for plain text answers before it has tokens.
                if sight.facts.stage == .founding || sight.facts.stage == .restored {
                    guard try await client.isTokenAccepted() else { return nil }
                }
                let status = try await client.cluster()
                notes.note(nil, about: "cluster")
                return status.leader == nil ? nil : release.facts(of: status)
            } catch {
                isRefused = error.code == .unauthenticated
                notes.note("the cluster does not answer: \(error.description)", about: "cluster")
                return nil
            }
        }

        // MARK: Acting

        private mutating func take(_ action: ChartAction, _ sight: Sight) async throws(ConcordError) {
            switch action {
            case .rest, .wait: break
            case .enter(let stage): try await enter(stage, sight)
            case .noteSpent(let backup):
                try await api.write(secret: "\(release.name)-cluster", ["restored": backup], over: sight.record)
            case .scale(let count): try await api.scale("statefulsets", sight.set, to: count)
            case .runRestorer(let runs):
                if let restorer = sight.restorer { try await api.scale("deployments", restorer, to: runs ? 1 : 0) }
            case .evict(let number): if let pod = sight.pods[number] { try await api.evict(pod) }
            case .deletePod(let number): if let pod = sight.pods[number] { try await api.delete("pods", pod) }
            case .deleteClaim(let number):
                if let claim = sight.claims[number] { try await api.delete("persistentvolumeclaims", claim) }
                if let pod = sight.pods[number] { try await api.delete("pods", pod) }
            case .createRestoreClaim:
                guard let template = sight.set.spec?.volumeClaimTemplates?.first else { return }
                let labels = ["app.kubernetes.io/name": release.name, Self.restoreLabel: "true"]
                try await api.createClaim(release.claim(0), labels: labels, like: template.spec)
            case .removeMembers(let ids): try await connection?.client.changeMembers(removing: ids)
            case .cancelChange: try await connection?.client.cancelMemberChange()
            }
        }

        private mutating func enter(_ stage: ChartStage, _ sight: Sight) async throws(ConcordError) {
            var values: [String: String?] = ["id": stage.id]
            switch stage {
            case .absent: break
            case .founding, .restoring:
                _ = try await keys.maintain(isNew: true, &notes)
                let admin = try await tokens.firstToken(record: sight.record)
                values = ["id": stage.id, "admin.token": admin, "join.token": nil]
            case .restored: values["restored"] = sight.facts.backup
            case .running:
                guard let client = connection?.client else { return }
                values["join.token"] = try await tokens.issue("join", with: client)
            }
            try await api.write(secret: "\(release.name)-cluster", values, over: sight.record)
            guard stage == .founding else { return }
            // A new pod gets the secrets at once, and a running one only after a minute or so.
            for pod in sight.pods.values { try? await api.delete("pods", pod) }
        }

        private func words(for action: ChartAction, _ facts: ChartFacts) -> String {
            switch action {
            case .rest: "all \(facts.wanted) members are ready and up to date"
            case .wait(let reason): "waiting: \(reason)"
            case .enter(let stage): "recording the id '\(stage.id)'"
            case .noteSpent(let backup):
                backup.map { "not restoring \($0), since the cluster serves" } ?? "restore.backup is cleared"
            case .scale(let count): "scaling to \(count)"
            case .runRestorer(let runs): "\(runs ? "starting" : "stopping") \(release.name)-restore"
            case .evict(let number), .deletePod(let number): "replacing \(release.pod(number))"
            case .deleteClaim(let number): "deleting \(release.claim(number)), which belongs to no member"
            case .createRestoreClaim: "creating \(release.claim(0)) for the restore"
            case .removeMembers(let ids): "removing the members \(ids.joined(separator: ", "))"
            case .cancelChange: "cancelling the join of a member that is no longer wanted"
            }
        }
    }
#endif

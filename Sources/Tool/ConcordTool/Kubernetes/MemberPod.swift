#if SocketTransport
    import ConcordAPI
    import ConcordClient
    import ConcordCommandLine
    import ConcordModel
    import Foundation

    /// What runs in a member's pod beside `concordd`. It reads only mounted files, and has no access to Kubernetes.
    struct MemberPod {
        private let release: ChartRelease
        private let tool: Tool
        private let number: Int
        private let data: String
        private let directory: String

        init(_ release: ChartRelease, tool: Tool) throws(ConcordError) {
            let pod = tool.parsed[KubernetesDeclaration.pod]
            guard let number = release.number(of: pod, as: release.pod) else {
                let last = release.pod(ChartLimits.membersMax - 1)
                throw ConcordError(.invalidArgument, detail: "\(pod) is not one of \(release.pod(0)) to \(last)")
            }
            self.release = release
            self.tool = tool
            self.number = number
            data = tool.parsed[KubernetesDeclaration.data]
            directory = tool.parsed[KubernetesDeclaration.clusterDirectory]
        }

        /// Waits until the member may start.
        func flags() async throws(ConcordError) -> [String] {
            var notes = ChangeNotes(tool)
            repeat {
                do throws(ConcordError) {
                    if let flags = try await step(&notes) { return flags }
                } catch {
                    notes.note(error.description, about: "failure")
                }
            } while (try? await Task.sleep(for: ChartLimits.pause)) != nil
            throw ConcordError(.cancelled, detail: "stopped waiting")
        }

        private func step(_ notes: inout ChangeNotes) async throws(ConcordError) -> [String]? {
            let stage = ChartStage(id: read("id"))
            let hasData = FileManager.default.fileExists(atPath: "\(data)/member")
            let all = 0..<max(ChartPlan.founders, number + 1)
            var client: ConcordClient?
            defer { client?.shutdown() }
            if case .running = stage, !hasData, let token = read("join.token") {
                client = try release.client(of: all, token: token, caFile: tool.parsed[ToolDeclaration.caFile])
            }
            let cluster = try await client?.cluster()
            switch MemberStart(number: number, stage: stage, hasData: hasData, cluster: cluster.map(release.facts)) {
            case .wait(let reason): notes.note("waiting: \(reason)", about: "start")
            case .found:
                let founders = (0..<ChartPlan.founders).map { "\(release.pod($0))=\(release.peerAddress($0))" }
                return ["--cluster", founders.joined(separator: ",")]
            case .serveRestored: return []
            case .join(let id):
                let urls = all.map(release.url).joined(separator: ",")
                // A member that has joined must start even while the controller replaces the token.
                guard read("join.token") != nil else { return ["--cluster-id", id] }
                return ["--cluster-id", id, "--join", urls, "--join-token-file", "\(directory)/join.token"]
            case .removePredecessor(let id):
                notes.note("removing member \(id), whose data is lost", about: "start")
                if cluster?.change == nil { try await client?.changeMembers(removing: [id]) }
            case .cancelChange:
                notes.note("cancelling the join of a member whose data is lost", about: "start")
                try await client?.cancelMemberChange()
            }
            return nil
        }

        /// Returns once the cluster accepts the token, or the controller has recorded the cluster.
        func installFirstToken() async throws(ConcordError) {
            var notes = ChangeNotes(tool)
            while (try? await Task.sleep(for: ChartLimits.pause)) != nil {
                let stage = ChartStage(id: read("id"))
                guard stage == .founding || stage == .restored, let token = read("admin.token") else { return }
                do throws(ConcordError) {
                    return try await install(token, mayReset: stage == .restored)
                } catch {
                    notes.note(error.description, about: "failure")
                }
            }
        }

        /// - Parameter mayReset: whether to revoke the admin tokens of a backup that does not know this one.
        private func install(_ token: String, mayReset: Bool) async throws(ConcordError) {
            let socket = try ConcordClient(
                endpoints: ["http://localhost:7400"], transport: try AdminSocketTransport(path: "\(data)/admin.sock"))
            defer { socket.shutdown() }
            let isSecured = try await socket.accessRequest(IdentityDocument.self, "GET", "whoami").enabled
            if isSecured {
                let own = try release.client(
                    of: number..<number + 1, token: token, caFile: tool.parsed[ToolDeclaration.caFile])
                defer { own.shutdown() }
                guard mayReset, try await !own.isTokenAccepted() else { return }
                tool.note("the backup does not know the admin token, which now replaces those of the backup")
            }
            let id = String(decoding: TokenText.principal(of: ArraySlice(token.utf8)).name, as: UTF8.self)
            let request = AccessInitRequest(
                id: id, reset: isSecured, secret: String(token.suffix(2 * TokenText.secretBytes)))
            _ = try await socket.accessRequest(
                AccessChangeDocument.self, "POST", "init", body: JSONDocument.encode(request))
        }

        private func read(_ key: String) -> String? {
            (try? TextInput.read("\(directory)/\(key)", bytesMax: ChartLimits.fileBytesMax))?
                .trimmingCharacters(in: .whitespacesAndNewlines)
        }
    }

    extension ConcordClient {
        func isTokenAccepted() async throws(ConcordError) -> Bool {
            do throws(ConcordError) {
                return try await accessRequest(IdentityDocument.self, "GET", "whoami").enabled
            } catch {
                guard error.code == .unauthenticated else { throw error }
                return false
            }
        }
    }
#endif

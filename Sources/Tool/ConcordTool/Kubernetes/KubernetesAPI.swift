#if SocketTransport
    import ConcordClient
    import ConcordText
    import Foundation

    /// The fields that the controller reads, of all its kinds of object.
    struct KubernetesObject: Decodable {
        struct Metadata: Decodable {
            var name: String
            var uid: String
            var resourceVersion: String
            var generation: Int?
            var deletionTimestamp: String?
            var labels: [String: String]?
        }

        struct Spec: Decodable {
            var replicas: Int?
            var volumeClaimTemplates: [ClaimTemplate]?
        }

        struct ClaimTemplate: Decodable {
            var spec: ClaimSpec
        }

        /// What the chart's template sets.
        struct ClaimSpec: Decodable {
            var accessModes: [String]
            var storageClassName: String?
            var resources: [String: [String: String]]
        }

        struct Status: Decodable {
            var observedGeneration: Int?
            var replicas: Int?
            var readyReplicas: Int?
            var updatedReplicas: Int?
            var availableReplicas: Int?
            var updateRevision: String?
            var conditions: [Condition]?
            var initContainerStatuses: [Container]?
            var containerStatuses: [Container]?
        }

        struct Condition: Decodable {
            var type: String
            var status: String
        }

        struct Container: Decodable {
            var name: String
            var started: Bool?
            var state: ContainerState?
            var lastState: ContainerState?
        }

        struct ContainerState: Decodable {
            var terminated: Termination?
        }

        struct Termination: Decodable {
            var exitCode: Int
            var message: String?
        }

        var metadata: Metadata
        var spec: Spec?
        var status: Status?
        var data: [String: Data]?

        /// Whether the status is about the present specification.
        var isObserved: Bool { metadata.generation == status?.observedGeneration }

        /// A value of a secret.
        subscript(key: String) -> String? { data?[key].map { String(decoding: $0, as: UTF8.self) } }

        func word(_ key: String) -> String? { self[key]?.trimmingCharacters(in: .whitespacesAndNewlines) }
    }

    /// The API server, as a pod's service account reaches it, within one namespace.
    struct KubernetesAPI {
        private struct List: Decodable {
            var items: [KubernetesObject]
        }

        private struct Refusal: Decodable {
            var message: String
        }

        private let endpoint: ConcordEndpoint
        private let transport: any ConcordTransport
        private let account: String
        private let namespace: String

        init(namespace: String, account: String, environment: [String: String]) throws(ConcordError) {
            guard let host = environment["KUBERNETES_SERVICE_HOST"],
                let port = environment["KUBERNETES_SERVICE_PORT"].flatMap({ UInt16($0) }),
                let endpoint = ConcordEndpoint("https://\(HostAndPort(host: host, port: port))")
            else {
                throw ConcordError(
                    .invalidArgument, detail: "this runs in a pod, which has KUBERNETES_SERVICE_HOST and _PORT")
            }
            var options = ConcordClient.Options()
            options.tls = TLSOptions(caFile: "\(account)/ca.crt")
            transport = try ConcordClient.defaultTransport(for: [endpoint], options: options)
            self.endpoint = endpoint
            self.account = account
            self.namespace = namespace
        }

        /// - Parameter path: such as `secrets/NAME`.
        func get(_ path: String) async throws(ConcordError) -> KubernetesObject? {
            do throws(ConcordError) {
                return try decode(KubernetesObject.self, try await send("GET", path))
            } catch {
                guard error.status == 404 else { throw error }
                return nil
            }
        }

        func list(_ kind: String, of application: String) async throws(ConcordError) -> [KubernetesObject] {
            let path = "\(kind)?labelSelector=app.kubernetes.io%2Fname%3D\(application)"
            return try decode(List.self, try await send("GET", path)).items
        }

        /// Fails if the secret has changed since `old` was read.
        /// - Parameter values: `nil` removes a key, and other keys stay.
        @discardableResult
        func write(secret name: String, _ values: [String: String?], over old: KubernetesObject?)
            async throws(ConcordError) -> KubernetesObject
        {
            let data = values.mapValues { $0.map { Data($0.utf8).base64EncodedString() } }
            let reply: [UInt8]
            if let old {
                let metadata = ["resourceVersion": old.metadata.resourceVersion]
                let patch: [String: Any] = ["metadata": metadata, "data": data.mapValues { $0 ?? NSNull() as Any }]
                reply = try await send("PATCH", "secrets/\(name)", patch, as: "merge-patch+json")
            } else {
                // RBAC can limit an apply to certain names, but not a POST. As a new manager, it overwrites no value.
                let manager = "concord-\(UInt64.random(in: 0 ... .max))"
                let secret: [String: Any] = [
                    "apiVersion": "v1", "kind": "Secret", "metadata": ["name": name],
                    "data": data.compactMapValues { $0 },
                ]
                reply = try await send(
                    "PATCH", "secrets/\(name)?fieldManager=\(manager)", secret, as: "apply-patch+yaml")
            }
            return try decode(KubernetesObject.self, reply)
        }

        func createClaim(_ name: String, labels: [String: String], like template: KubernetesObject.ClaimSpec)
            async throws(ConcordError)
        {
            var spec: [String: Any] = ["accessModes": template.accessModes, "resources": template.resources]
            spec["storageClassName"] = template.storageClassName
            let metadata: [String: Any] = ["name": name, "labels": labels]
            let claim: [String: Any] = [
                "apiVersion": "v1", "kind": "PersistentVolumeClaim", "metadata": metadata, "spec": spec,
            ]
            try await send(
                "PATCH", "persistentvolumeclaims/\(name)?fieldManager=concord", claim, as: "apply-patch+yaml")
        }

        func scale(_ kind: String, _ object: KubernetesObject, to count: Int) async throws(ConcordError) {
            let patch = ["spec": ["replicas": count]]
            try await send("PATCH", "\(kind)/\(object.metadata.name)/scale", patch, as: "merge-patch+json")
        }

        /// Fails if the object has changed since it was read.
        func delete(_ kind: String, _ object: KubernetesObject) async throws(ConcordError) {
            let conditions = ["uid": object.metadata.uid, "resourceVersion": object.metadata.resourceVersion]
            try await send("DELETE", "\(kind)/\(object.metadata.name)", ["preconditions": conditions])
        }

        func evict(_ pod: KubernetesObject) async throws(ConcordError) {
            let eviction: [String: Any] = [
                "apiVersion": "policy/v1", "kind": "Eviction", "metadata": ["name": pod.metadata.name],
                "deleteOptions": ["preconditions": ["uid": pod.metadata.uid]],
            ]
            try await send("POST", "pods/\(pod.metadata.name)/eviction", eviction)
        }

        @discardableResult
        private func send(_ method: String, _ path: String, _ body: [String: Any]? = nil, as type: String = "json")
            async throws(ConcordError) -> [UInt8]
        {
            // The kubelet replaces the token before it expires.
            guard let token = try? TextInput.read("\(account)/token", bytesMax: ChartLimits.fileBytesMax) else {
                throw ConcordError(.invalidArgument, detail: "\(account)/token cannot be read")
            }
            let group = path.hasPrefix("statefulsets") || path.hasPrefix("deployments") ? "apis/apps/v1" : "api/v1"
            let request = TransportRequest(
                method: method, target: "/\(group)/namespaces/\(namespace)/\(path)",
                headers: [
                    ("Authorization", "Bearer \(token.trimmingCharacters(in: .whitespacesAndNewlines))"),
                    ("Content-Type", "application/\(type)"),
                ],
                body: body.flatMap { try? JSONSerialization.data(withJSONObject: $0, options: .withoutEscapingSlashes) }
                    .map { [UInt8]($0) })
            let reply: TransportReply
            do throws(TransportFailure) {
                reply = try await transport.send(request, to: endpoint, timeout: ChartLimits.patience)
            } catch {
                throw ConcordError(.unreachable, detail: "the API server does not answer: \(error.reason)")
            }
            guard (200..<300).contains(reply.status) else {
                let reason = (try? decode(Refusal.self, reply.body))?.message ?? "no reason"
                throw ConcordError(.invalidRequest, status: reply.status, detail: "\(method) \(path): \(reason)")
            }
            return reply.body
        }

        private func decode<Value: Decodable>(_ type: Value.Type, _ bytes: [UInt8]) throws(ConcordError) -> Value {
            guard let value = try? JSONDecoder().decode(type, from: Data(bytes)) else {
                throw ConcordError(.invalidReply, detail: "the API server's answer is not what was asked for")
            }
            return value
        }
    }
#endif

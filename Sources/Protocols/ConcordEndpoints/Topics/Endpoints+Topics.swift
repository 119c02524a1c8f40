import ConcordAPI
import ConcordBytes
import ConcordGateway
import ConcordHTTP
import ConcordModel
import ConcordReplica

// Handlers for /v1/topics.

extension Endpoints {
    func publish(_ request: HTTPRequest, _ parameters: QueryParameters) throws(Problem) -> EndpointDecision {
        guard request.body.count <= ModelLimits.valueBytesMax else {
            throw Problem(.tooLarge, "a message has at most \(ModelLimits.valueBytesMax) bytes")
        }
        return try write(.publish(try topic(of: request), request.body), request, parameters)
    }

    func setRetention(_ request: HTTPRequest, _ parameters: QueryParameters) throws(Problem) -> EndpointDecision {
        let topic = try topic(of: request)
        try EndpointLimits.check(documentOf: request)
        let limits = try JSONDocument.decodeRequest(RetentionRequest.self, from: request.body).retain
        let age = limits.age.map { DurationText.milliseconds([UInt8]($0.utf8)[...]) ?? 0 }
        let retention = RetentionPolicy(messages: limits.messages, bytes: limits.bytes, ageMilliseconds: age)
        guard retention.isValid else {
            throw Problem(
                .invalidRequest,
                "a topic retains 1 to \(ModelLimits.messagesPerTopicMax) messages and 1 to "
                    + "\(ModelLimits.topicBytesMax) bytes, and its age is a duration from 1s to 8760h")
        }
        return try write(.retain(topic, retention), request, parameters)
    }

    func deleteTopic(_ request: HTTPRequest, _ parameters: QueryParameters) throws(Problem) -> EndpointDecision {
        try write(.delete(try topic(of: request)), request, parameters)
    }

    func readTopic(_ request: HTTPRequest, _ parameters: QueryParameters) throws(Problem) -> EndpointDecision {
        let topic = try topic(of: request)
        if parameters.flags.contains(.follow) { return try follow(topic, request, parameters) }
        guard parameters.progressMilliseconds == nil else {
            throw Problem(.invalidRequest, "progress needs follow: send ?follow&progress=1s")
        }
        let query = TopicRead(
            topic: topic, from: parameters.cursor, limit: try pageLimit(parameters), bytesMax: settings.pageBytesMax)
        return try read(
            .topic(.messages(query)), .topic(topic), parameters,
            PendingReply(.topic(waits: parameters.waitMilliseconds != nil), topic, request))
    }

    func listTopics(_ request: HTTPRequest, _ parameters: QueryParameters) throws(Problem) -> EndpointDecision {
        var name = parameters.prefix ?? []
        if name.last == Key.separator { name.removeLast() }
        let prefix = try Endpoints.key(decoded: [Key.separator] + name)
        let after = try parameters.cursor(within: prefix)
        let query = TopicQuery.list(prefix, after: after, limit: try pageLimit(parameters))
        return try read(.topic(query), .topic(prefix), parameters, PendingReply(.topic(waits: false), prefix, request))
    }

    private func follow(_ topic: Key, _ request: HTTPRequest, _ parameters: QueryParameters) throws(Problem)
        -> EndpointDecision
    {
        guard parameters.present.isDisjoint(with: [.wait, .limit, .consistency, .minRevision]) else {
            throw Problem(
                .invalidRequest, "follow is an endless stream; leave out wait, limit, consistency and min_revision")
        }
        var watched = WatchedSubject(subject: .topic(topic), content: .events(withValues: true))
        if let progress = parameters.progressMilliseconds { watched.progressMilliseconds = progress }
        var watch = WatchRequest(subject: watched.subject, after: nil, isInitial: false)
        watch.from = parameters.cursor
        return stream([watch], as: [watched], topic, request, parameters)
    }

    private func write(_ operation: TopicOperation, _ request: HTTPRequest, _ parameters: QueryParameters)
        throws(Problem) -> EndpointDecision
    {
        return try write(.topic(operation), .topic(waits: false), operation.topic ?? .root, request, parameters)
    }

    private func topic(of request: HTTPRequest) throws(Problem) -> Key {
        let key = try key(of: request, after: Resource.topics.template)
        guard (1...ModelLimits.topicNameBytesMax).contains(key.bytes.count - 1) else {
            throw Problem(.invalidPath, "a topic's name has 1 to \(ModelLimits.topicNameBytesMax) bytes")
        }
        return key
    }
}

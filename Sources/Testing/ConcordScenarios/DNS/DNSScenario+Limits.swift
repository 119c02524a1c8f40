import ConcordBytes
import ConcordGateway
import ConcordModel
import ConcordReplica
import ConcordScripted
import ConcordSimulator

// Queries that wait, fail or are too large, and the life of a connection.
extension DNSScenario {
    /// A query must not be answered by a read that began before it arrived.
    func shareReads() throws {
        let questions = (0..<3).map { _ in question("web.\(model.domain)") }
        cluster.holdsRequests = true
        for question in questions { try check(exchangeDatagrams([question.bytes]), []) }
        try require(cluster.heldRequests.count == 1, "three queries take \(cluster.heldRequests.count) reads at once")
        let id = cluster.heldRequests.removeFirst().id
        cluster.replies = [ReplicaReply(id: id, result: .failed(.timeout), revision: .zero, epoch: Epoch(1))]
        try check(exchangeDatagrams([]), [questions[0]], .serverFailure)
        cluster.holdsRequests = false
        try check(exchangeDatagrams([]), Array(questions[1...]))
    }

    func exceedWaitingQueries() throws {
        let questions = (0...512).map { _ in question("z.\(model.domain)") }
        let responses = try exchangeDatagrams(questions.map(\.bytes))
        try check(Array(responses.prefix(1)), questions.suffix(1), .serverFailure)
        try check(Array(responses.dropFirst()), questions.dropLast())
    }

    /// A member that cannot confirm a list gives the last one after a second, but never says that a name is gone.
    func loseLeader() throws {
        let question = question(model.servesConsul && chance(50) ? "web.service.consul" : "web.\(model.domain)")
        cluster.isCutOff = true
        for _ in 0..<30 where cluster.port.gateway.member.isReady { try cluster.tick() }
        let early = try exchangeDatagrams([question.bytes])
        for _ in 0..<6 { try cluster.tick() }
        let isKnown = answersStale && model.answer(question.name, question.kind).code != .nameError
        try check(early + exchangeDatagrams([]), [question], isKnown ? nil : .serverFailure)
        cluster.isCutOff = false
        for _ in 0..<30 { try cluster.tick() }
    }

    /// A response has as many records as fit, and its first address varies.
    func growService() throws {
        let count = pick(40, 40, 300, 520)
        for id in 0..<count {
            let host = ZoneModel.Host(text: "10.1.\(id / 256).\(id % 256)", bytes: [10, 1, id / 256, id % 256])
            try register(ZoneModel.Instance(host: host), as: id, of: "big")
        }
        // This one repeats another's address and port.
        if let twin = model.instances["big"]?[0] { try register(twin, as: count, of: "big") }
        var firsts: Set<Record?> = []
        for id in 0..<8 {
            let name = model.servesConsul && id > 5 ? "big.service.consul" : "big.\(model.domain)"
            let question = Question(
                id: id, name: name, kind: id < 2 ? .a : pick(.a, .srv),
                payloadBytes: pick(nil, 500 + Int(random.below(4000))), isStream: chance(30))
            let first = try ask(question).answer.records.first
            if id < 2 { firsts.insert(first) }
        }
        try require(firsts.count == 2 || model.readable != nil, "the first address is always the same")
    }

    func sendMalformed() throws {
        var question = Question(id: 7, name: "web.example", kind: .a, payloadBytes: 512)
        let (valid, opt) = (question.bytes, question.bytes.count - 11)
        func changed(_ offset: Int, to byte: UInt8) -> [UInt8] { valid[..<offset] + [byte] + valid[(offset + 1)...] }
        try check(exchangeDatagrams([Array(valid[..<11]), changed(2, to: 0x81)]), [])
        try check(exchangeDatagrams([changed(opt + 6, to: 1)]), [question], .badVersion)
        try check(
            exchangeDatagrams([valid + [0], changed(11, to: 2) + valid[opt...]]), [question, question], .formatError)
        question.paddingBytes = 1024 - valid.count
        question.isStream = chance(50)
        try ask(question)
        question.paddingBytes += 1
        try check(exchangeDatagrams([question.bytes]), [question], .formatError)
        for refused in [question.framed, [0, 1, 0]] {
            let link = try connect()
            link.unsent = refused[...]
            try cluster.turn()
            try require(link.channel.stage == .closed, "a connection outlives a message that is no query")
        }
        let label = String(repeating: "a", count: 63)
        try ask(self.question([label, label, label, String(label.dropFirst(2))].joined(separator: ".")))
    }

    /// A connection's queries are answered one at a time, also after the client has ended its side.
    func pipeline() throws {
        let link = try connect()
        var questions = (0..<3).map { _ in drawQuestion() }
        for position in questions.indices { questions[position].isStream = true }
        link.unsent = questions.flatMap(\.framed)[...]
        link.isDeaf = true
        try pass(100)
        let output = link.channel.output
        try require(
            output.count >= 2 && output.count == 2 + Int(output[0]) << 8 + Int(output[1]),
            "not one response is buffered")
        try require(!link.channel.wantsInput, "the member reads from a client that has not taken its response")
        link.isDeaf = false
        link.channel.hasInputEnded = link.unsent.isEmpty && chance(50)
        cluster.port.gateway.markDirty(link.channel)
        for _ in questions { try pass(100) }
        try check(link.takeMessages(), questions)
        try require(
            (link.channel.stage == .closed) == link.channel.hasInputEnded, "a connection is \(link.channel.stage)")
    }

    /// Only a complete query keeps a connection open.
    func idle() throws {
        cluster.port.enforcesDeadlines = true
        defer { cluster.port.enforcesDeadlines = false }
        let (link, question) = (try connect(), Question(id: 1, name: model.domain, kind: .ns, isStream: true))
        if chance(50) {
            try pass(9999)
            try cluster.turn()
            link.unsent = question.framed[...]
            try cluster.turn()
            try check(link.takeMessages(), [question])
        }
        try pass(9999)
        try cluster.turn()
        link.unsent = question.framed.dropLast()
        try cluster.turn()
        try require(link.channel.stage == .open, "a connection times out early")
        try pass(1)
        try require(link.channel.stage == .closed, "an idle connection stays open")
    }
}

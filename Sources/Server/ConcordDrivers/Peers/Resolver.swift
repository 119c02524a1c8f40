package import ConcordLinux
package import ConcordText
internal import Synchronization

/// Resolves host names on background threads. A lookup can take seconds, especially for a machine that is down, so each
/// name gets its own thread (up to a limit) and cannot delay the others.
package final class Resolver: Sendable {
    package typealias Answer = (target: HostAndPort, result: Result<[SocketAddress], SystemError>)
    package typealias Lookup = @Sendable (HostAndPort) throws(SystemError) -> [SocketAddress]

    private typealias Questions = Mailbox<HostAndPort>

    private struct Threads {
        var questions: [Questions]
        /// The index of the thread assigned to each name.
        var places: [HostAndPort: Int] = [:]
    }

    private let threads: Mutex<Threads>
    private let answers: Mailbox<Answer>
    private let lookup: Lookup

    /// - Parameter lookup: the system resolver by default. Tests substitute their own.
    package init(
        waking wakeup: Wakeup, lookup: @escaping Lookup = SocketAddress.resolve
    ) throws(SystemError) {
        answers = Mailbox<Answer>(waking: wakeup)
        self.lookup = lookup
        threads = Mutex(Threads(questions: [try Resolver.start(answers, lookup)]))
    }

    package func resolve(_ target: HostAndPort) {
        let questions = threads.withLock { threads in
            let place = threads.places[target] ?? assignThread(in: &threads)
            threads.places[target] = place
            return threads.questions[place]
        }
        questions.post(target)
    }

    package func takeAnswers() -> [Answer] {
        answers.takeAll()
    }

    /// Picks the thread for a new name: a new thread if possible, otherwise an existing one in round-robin order.
    private func assignThread(in threads: inout Threads) -> Int {
        if threads.places.count >= ServerLimits.lookupNamesMax { threads.places = [:] }
        let count = threads.places.count
        if count == threads.questions.count, count < ServerLimits.lookupThreadsMax,
            let started = try? Resolver.start(answers, lookup)
        {
            threads.questions.append(started)
        }
        return count % threads.questions.count
    }

    private static func start(
        _ answers: Mailbox<Answer>, _ lookup: @escaping Lookup
    ) throws(SystemError) -> Questions {
        let questions = Questions(waking: try Wakeup())
        _ = try Thread.start(name: "resolver") {
            while true {
                for target in questions.waitAndTakeAll() {
                    answers.post((target, Result { () throws(SystemError) in try lookup(target) }))
                }
            }
        }
        return questions
    }
}

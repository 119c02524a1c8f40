import ConcordClient

/// A process that works on the trial's queue until it is killed. `concord-jepsen` launches itself in this mode.
package struct QueueWorker {
    /// An internal subcommand that the help does not list.
    private static let command = "work-on-queue"

    let number: Int
    /// The path of the shared log; see `QueueLog`.
    let log: String
    let endpoints: [String]

    var arguments: [String] { [Self.command, "\(number)", log] + endpoints }

    /// - Returns: the exit code.
    package func run() async -> Int32 {
        do {
            let queue = try ConcordClient(endpoints: endpoints).workQueue(at: QueueTrial.queuePath)
            while true { try await work(on: queue) }
        } catch {
            try? QueueLog.append("crashed \(number) \(error)", to: log)
            return 1
        }
    }

    private func work(on queue: WorkQueue) async throws {
        let start = ContinuousClock.now
        var taken: ConcordValue?
        do {
            try await queue.withItem(ttl: .seconds(5)) { item in
                taken = item.value
                let microseconds = Int((ContinuousClock.now - start) / .microseconds(1))
                try QueueLog.append("began \(number) \(item.value) \(microseconds)", to: log)
                defer { try? QueueLog.append("ended \(number) \(item.value)", to: log) }
                // Working as long as the take lasted makes kills hit both phases, on a machine of any speed.
                try await Task.sleep(for: .microseconds(min(microseconds, 200_000)))
                try await item.complete(with: [.put("\(QueueTrial.resultsPath)/\(item.value)", "")])
            }
        } catch let error as ConcordError where error.isTransient {
            if let taken { try QueueLog.append("failed \(number) \(taken)", to: log) }
        }
    }
}

extension QueueWorker {
    /// Fails unless the arguments invoke the worker subcommand.
    package init?(_ arguments: [String]) {
        guard arguments.count > 3, arguments[0] == Self.command, let number = Int(arguments[1]) else { return nil }
        self.init(number: number, log: arguments[2], endpoints: Array(arguments[3...]))
    }
}

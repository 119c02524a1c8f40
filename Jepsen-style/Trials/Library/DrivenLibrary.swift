import ConcordChecker
import ConcordClient
import ConcordHarness
import Foundation

/// The program through which the harness drives the Swift library, as Jepsen-style/libraries/README.md describes.
/// `concord-jepsen drive` runs it. Beyond that page, `hold` takes the kind `semaphore`, with two permits.
package enum DrivenLibrary {
    /// - Returns: the exit code.
    package static func run(_ words: [String]) async -> Int32 {
        do {
            var options = ConcordClient.Options()
            options.timeout = .seconds(words.first == "client" ? 10 : 60)
            let concord = try ConcordClient(options: options)
            defer { concord.shutdown() }
            switch (words.first, words.count) {
            case ("features", 1): try say("tls refusals deadlines")
            case ("hold", 7): try await hold(concord, words)
            case ("client", 1): while let line = readLine() { try say(await answer(concord, line).json) }
            case ("watch", 2): for try await update in concord.watch(words[1], .subtree) { try say(line(update).json) }
            case ("register", 6): try await register(concord, words)
            case ("follow", 2):
                for try await list in concord.instances(of: words[1]) {
                    try say(HistoryValue.list(list.map { .text($0.id) }).json)
                }
            default: throw RunError("see Jepsen-style/libraries/README.md for the commands")
            }
            return 0
        } catch {
            try? FileHandle.standardError.write(contentsOf: Data("drive \(words.prefix(3)): \(error)\n".utf8))
            return 1
        }
    }

    private static func hold(_ concord: ConcordClient, _ words: [String]) async throws {
        let path = words[2]
        let ttl = Duration.milliseconds(try number(words[3]))
        let time = Duration.milliseconds(try number(words[4]))
        func work(_ lease: ConcordLease, _ token: FencingToken?, _ round: Int) async throws {
            let end = ContinuousClock.now + time
            while .now < end {
                let now = Int64(Date().timeIntervalSince1970 * 1e9)
                if words[6] == "check" { try lease.requireValid() } else { try Task.checkCancellation() }
                try say("\(now) \(lease.cluster ?? "-") \(token?.description ?? "-") \(round)")
                // A task of its own is not cancelled with the scope.
                try await Task { try await Task.sleep(for: .milliseconds(25)) }.value
            }
        }
        for round in 0..<(try number(words[5])) {
            switch words[1] {
            case "semaphore": try await concord.withPermit(path, limit: 2, ttl: ttl) { try await work($0, nil, round) }
            case "elect":
                try await concord.withLeadership(of: path, as: "job", ttl: ttl) {
                    try await work($0.lease, $0.token, round)
                }
            default: try await concord.withLock(path, ttl: ttl) { try await work($0.lease, $0.token, round) }
            }
        }
    }

    private static func answer(_ concord: ConcordClient, _ line: String) async throws -> HistoryValue {
        let request = try HistoryValue(json: Array(line.utf8))
        let call = Task { await perform(request, concord) }
        let timer = request["deadline"]?.int.map { deadline in
            Task { if (try? await Task.sleep(for: .milliseconds(deadline))) != nil { call.cancel() } }
        }
        defer { timer?.cancel() }
        return await call.value
    }

    private static func perform(_ request: HistoryValue, _ concord: ConcordClient) async -> HistoryValue {
        let path = request["key"]?.text ?? ""
        let argument = request["value"] ?? .null
        var result: HistoryValue?
        do {
            if let pair = argument.list, pair.count == 2 {
                let old = pair[0].int.map { ConcordValue("\($0)") }
                let outcome = try await concord.transaction(
                    if: [.value(of: path, .equal, old)], then: [.put(path, ConcordValue(pair[1].json))])
                result = .bool(outcome.succeeded)
            } else if request["f"] == .text("lock") {
                try await concord.withLock(path, ttl: .milliseconds(argument.int ?? 0)) { _ in }
            } else if request["f"] == .text("write") {
                try await concord.put(path, ConcordValue(argument.json))
            } else {
                result = try await concord.getIfPresent(path)?.node.value?.string.flatMap { Int64($0) }.map { .int($0) }
            }
        } catch {
            let isUnknown = (error as? ConcordError)?.outcomeUnknown ?? true
            return .object(["type": .text(isUnknown ? "info" : "fail"), "error": .text("\(error)")])
        }
        return .object(["type": .text("ok"), "value": result])
    }

    private static func line(_ update: WatchUpdate) -> HistoryValue {
        func row(_ words: String?...) -> HistoryValue { .list(words.map { $0.map(HistoryValue.text) ?? .null }) }
        switch update {
        case .state(let nodes, let revision):
            let rows = nodes.map { row($0.path, $0.value?.string) }
            return .object(["revision": .int(Int64(revision)), "state": .list(rows)])
        case .changes(let changes, let revision):
            let rows = changes.map { row($0.kind == .put ? "put" : "delete", $0.path, $0.value?.string) }
            return .object(["revision": .int(Int64(revision)), "changes": .list(rows)])
        }
    }

    private static func register(_ concord: ConcordClient, _ words: [String]) async throws {
        let instance = ServiceInstance(address: "127.0.0.1", port: try number(words[3]), id: words[2])
        let input = AsyncStream<Void> { lines in
            Thread.detachNewThread {
                while readLine() != nil {}
                lines.finish()
            }
        }
        try await concord.withRegistration(
            of: instance, as: words[1], ttl: .milliseconds(try number(words[4])),
            drain: .milliseconds(try number(words[5]))
        ) { registration in
            for await _ in input {}
            try Task.checkCancellation()
            await registration.drain()
            try say("stopped")
        }
    }

    private static func number(_ word: String) throws -> Int {
        guard let number = UInt32(word) else { throw RunError("'\(word)' is not a number") }
        return Int(number)
    }

    private static func say(_ line: String) throws {
        try FileHandle.standardOutput.write(contentsOf: Data((line + "\n").utf8))
    }
}

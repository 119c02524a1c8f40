#if SocketTransport
    import ConcordClient
    import ConcordCopy
    import Foundation
    import Synchronization

    /// The operator's word that a move is to end: `finish` or `force`, as a line on standard input or in a new file.
    final class FinishWord: Sendable {
        private let file: String?
        private let console: Console
        private let input = Mutex((goal: CopyGoal.follow, hasEnded: false))

        init(file: String?, _ console: Console) throws(ConcordError) {
            self.file = file
            self.console = console
            guard let file else {
                Thread.detachNewThread { self.read() }
                return
            }
            guard !FileManager.default.fileExists(atPath: file) else {
                throw ConcordError(
                    .invalidArgument, detail: "\(file) exists already; remove it, or leave out --finish-file")
            }
        }

        var advice: String { file.map { "create \($0)" } ?? "type 'finish'" }
        var forcing: String { file.map { "write 'force' to \($0)" } ?? "type 'force'" }

        func goal() throws(ConcordError) -> CopyGoal {
            if let file {
                guard FileManager.default.fileExists(atPath: file) else { return .follow }
                return FinishWord.goal(in: (try? console.readText(file, bytesMax: 1024)) ?? []) ?? .finish
            }
            let state = input.withLock { $0 }
            guard state.goal != .follow || !state.hasEnded else {
                throw ConcordError(
                    .invalidArgument, detail: "standard input has ended without 'finish'; use --finish-file instead")
            }
            return state.goal
        }

        private static func goal(in line: [UInt8]) -> CopyGoal? {
            ["finish": .finish, "force": .force][
                String(decoding: line.filter { $0 > 0x20 }, as: UTF8.self).lowercased()]
        }

        private func read() {
            var line: [UInt8] = []
            var hasEnded = false
            while !hasEnded {
                let chunk = (try? console.readInput()) ?? []
                hasEnded = chunk.isEmpty
                for byte in hasEnded ? [0x0A] : chunk {
                    if byte > 0x20, line.count < 16 { line.append(byte) }
                    guard byte == 0x0A, !line.isEmpty else { continue }
                    if let goal = FinishWord.goal(in: line) {
                        input.withLock { if $0.goal != .force { $0.goal = goal } }
                    } else {
                        console.writeError("Once the writers have stopped, \(advice).\n")
                    }
                    line = []
                }
            }
            input.withLock { $0.hasEnded = true }
        }
    }
#endif

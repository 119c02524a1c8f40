import Foundation
import Synchronization

/// The standard input and output of a program that speaks in lines.
final class LineChannel: Sendable {
    enum Reading: Equatable {
        case line([UInt8])
        /// No whole line has come in time.
        case silence
        case end
    }

    /// The longest line of a workload has a few kilobytes.
    private static let lineBytesMax = 1 << 20

    let input = Process.pipe()
    let output = Process.pipe()
    private let unread = Mutex<[UInt8]>([])

    deinit { closeInput() }

    func closeInput() { try? input.fileHandleForWriting.close() }

    /// - Returns: `false` if the program has exited.
    func send(_ line: String) -> Bool {
        (try? input.fileHandleForWriting.write(contentsOf: Data((line + "\n").utf8))) != nil
    }

    func receive(within time: Duration) throws -> Reading {
        let deadline = ContinuousClock.now + time
        return try unread.withLock { unread in
            while true {
                if let end = unread.prefix(Self.lineBytesMax).firstIndex(of: UInt8(ascii: "\n")) {
                    defer { unread.removeSubrange(...end) }
                    return .line(Array(unread[..<end]))
                }
                guard unread.count < Self.lineBytesMax else { throw RunError("answer is longer than 1 MiB") }
                var poll = SocketPoll()
                let index = poll.add(descriptor: output.fileHandleForReading.fileDescriptor, reading: true)
                poll.wait(milliseconds: Int32(max(0, (deadline - .now) / .milliseconds(1)).rounded(.up)))
                if poll.isReady(index) {
                    let piece = output.fileHandleForReading.availableData
                    guard !piece.isEmpty else { return .end }
                    unread += piece
                } else if .now >= deadline {
                    return .silence
                }
            }
        }
    }
}

package import ConcordBytes

/// A minimal watch stream parser, kept cheap because the load generator competes with the servers for CPU. It treats
/// the whole response as lines: headers, chunk sizes and JSON documents.
package enum WatchScanner {
    package enum Line: Equatable, Sendable {
        case begun
        /// The events of one revision.
        case events(revision: UInt64)
        /// The events of one revision for one watch of a shared stream, whose ids are numbers.
        case sharedEvents(watch: UInt64, revision: UInt64)
        /// The member rejected or closed the watch.
        case ended(String)
    }

    private static let eventsPrefix = [UInt8]("{\"type\":\"events\",\"revision\":".utf8)
    private static let sharedPrefix = [UInt8]("{\"type\":\"events\",\"id\":\"".utf8)
    private static let afterID = [UInt8]("\",\"revision\":".utf8)
    private static let endPrefix = [UInt8]("{\"type\":\"end\"".utf8)
    private static let headPrefix = [UInt8]("HTTP/1.1 ".utf8)
    private static let successPrefix = [UInt8]("HTTP/1.1 200".utf8)

    /// Consumes `input` through the next relevant line and returns it, or returns `nil` if more input is needed.
    package static func next(_ input: inout ByteQueue) -> Line? {
        while let count = lineBytes(input) {
            let line = line(input, count)
            input.consume(count + 1)
            if let line { return line }
        }
        return nil
    }

    /// Returns the number of bytes before the first newline.
    private static func lineBytes(_ input: ByteQueue) -> Int? {
        input.storage[input.head...].firstIndex(of: UInt8(ascii: "\n")).map { $0 - input.head }
    }

    private static func line(_ input: ByteQueue, _ count: Int) -> Line? {
        switch input[0] {
        case UInt8(ascii: "{"):
            if begins(input, count, with: eventsPrefix) {
                return .events(revision: number(input, from: eventsPrefix.count, count))
            }
            if begins(input, count, with: sharedPrefix) {
                var end = sharedPrefix.count
                while end < count, input[end] != UInt8(ascii: "\"") { end += 1 }
                return .sharedEvents(
                    watch: number(input, from: sharedPrefix.count, end),
                    revision: number(input, from: min(count, end + afterID.count), count))
            }
            return begins(input, count, with: endPrefix) ? .ended(text(input, count)) : nil
        case UInt8(ascii: "H") where begins(input, count, with: headPrefix):
            return begins(input, count, with: successPrefix) ? .begun : .ended(text(input, count))
        default: return nil
        }
    }

    private static func begins(_ input: ByteQueue, _ count: Int, with prefix: [UInt8]) -> Bool {
        count >= prefix.count && prefix.indices.allSatisfy { input[$0] == prefix[$0] }
    }

    private static func number(_ input: ByteQueue, from start: Int, _ end: Int) -> UInt64 {
        var value: UInt64 = 0
        for offset in start..<end {
            guard input[offset] >= 0x30, input[offset] <= 0x39 else { break }
            value = value &* 10 &+ UInt64(input[offset] - 0x30)
        }
        return value
    }

    private static func text(_ input: ByteQueue, _ count: Int) -> String {
        let bytes = input.storage[input.head..<input.head + count]
        return String(decoding: bytes.prefix { $0 != UInt8(ascii: "\r") }, as: UTF8.self)
    }
}

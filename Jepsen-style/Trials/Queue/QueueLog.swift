import ConcordLinux

/// Checks the log that the workers and the trial append to. Appends are atomic, so its lines are in real-time order.
///
/// A worker writes `began WORKER ITEM MICROSECONDS`, `ended WORKER ITEM`, and `failed WORKER ITEM` if it was told that
/// the item may not be completed. The trial writes `killed WORKER`.
package struct QueueLog {
    package private(set) var violations: [String] = []
    /// How many items were taken again after their worker's death.
    package private(set) var retakenCount = 0
    /// How many items were taken again after a living worker had lost its lease and stopped working on them.
    package private(set) var surrenderedCount = 0
    /// The time that each take needed, in order.
    private(set) var takeMicroseconds: [Int] = []

    package init(_ text: String) {
        let lines = text.split(separator: "\n").map { $0.split(separator: " ") }
        let failures = Set(lines.filter { $0.first == "failed" })
        var dead: Set<Substring> = []
        var holders: [Substring: (worker: Substring, isWorking: Bool)] = [:]
        for words in lines {
            switch (words.first, words.count) {
            case ("killed", 2): dead.insert(words[1])
            case ("failed", 3): break
            case ("ended", 3): holders[words[2]]?.isWorking = false
            case ("began", 4):
                takeMicroseconds.append(Int(words[3]) ?? 0)
                guard let earlier = holders.updateValue((words[1], true), forKey: words[2]) else { continue }
                if dead.contains(earlier.worker) {
                    retakenCount += 1
                } else if !earlier.isWorking, failures.contains(["failed", earlier.worker, words[2]]) {
                    surrenderedCount += 1
                } else {
                    violations.append("item \(words[2]) went to the living workers \(earlier.worker) and \(words[1])")
                }
            default: violations.append(words.joined(separator: " "))
            }
        }
    }

    static func append(_ line: String, to path: String) throws {
        try Descriptor.appending(path).writeAll([UInt8]((line + "\n").utf8))
    }
}

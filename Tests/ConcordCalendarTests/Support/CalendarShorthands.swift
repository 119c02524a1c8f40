import ConcordCalendar
import ConcordLinux
import Foundation
import Testing

func zone(_ name: String) throws -> ZoneRules { try ZoneFiles().zone(name) }

func schedule(_ expression: String, in name: String = "UTC") throws -> CronSchedule {
    try CronSchedule(CronExpression(expression), in: zone(name))
}

func refusal(_ body: () throws -> some Any) -> String {
    do {
        return "accepted: \(try body())"
    } catch {
        return "\(error)"
    }
}

extension CronSchedule {
    func occurrences(_ count: Int, after start: String) throws -> [Occurrence] {
        let first = try #require(next(after: zone.time(start)))
        return Array(sequence(first: first) { next(after: $0.time) }.prefix(count))
    }

    func times(_ count: Int, after start: String) throws -> [String] {
        try occurrences(count, after: start).map { zone.format($0.time) }
    }

    func names(_ count: Int, after start: String) throws -> [String] {
        try occurrences(count, after: start).map(\.name.description)
    }
}

/// Runs a program, and returns the lines that it prints.
func output(of command: String...) throws -> [String] {
    let process = Process()
    let pipe = Pipe()
    process.executableURL = URL(filePath: "/usr/bin/env")
    process.arguments = ["PATH=/usr/bin:/usr/sbin:/bin:/sbin", "LC_ALL=C", "TZ=UTC"] + command
    process.standardOutput = pipe
    try process.run()
    let data = pipe.fileHandleForReading.readDataToEndOfFile()
    process.waitUntilExit()
    try #require(process.terminationStatus == 0, "\(command) failed")
    return String(decoding: data, as: UTF8.self).split(separator: "\n").map(String.init)
}

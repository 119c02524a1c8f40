import Foundation

/// Reads process information from `/proc` (see proc(5)).
package enum ProcFS {
    /// Returns a process's CPU time in microseconds, at 10 ms resolution, or `nil` if the process does not exist.
    package static func microseconds(of process: Int32) -> Int? {
        parse(text("/proc/\(process)/stat")).map { ($0.user + $0.system) * 10_000 }
    }

    /// Returns a process's resident set size in bytes.
    package static func residentBytes(of process: Int32) -> Int? {
        bytes(of: "VmRSS", status: text("/proc/\(process)/status"))
    }

    /// Returns a process's peak resident set size in bytes.
    package static func peakResidentBytes(of process: Int32) -> Int? {
        bytes(of: "VmHWM", status: text("/proc/\(process)/status"))
    }

    /// Parses a memory field of `/proc/PID/status`. That file uses KiB regardless of the page size.
    package static func bytes(of name: String, status: String) -> Int? {
        let line = status.split(separator: "\n").first { $0.hasPrefix("\(name):") }
        let words = line?.split { $0 == " " || $0 == "\t" } ?? []
        return words.count == 3 && words[2] == "kB" ? Int(words[1]).flatMap(ProcFS.bytes(kibibytes:)) : nil
    }

    private static func bytes(kibibytes: Int) -> Int? {
        let (bytes, overflow) = kibibytes.multipliedReportingOverflow(by: 1024)
        return overflow ? nil : bytes
    }

    /// Whether the process has been stopped by a signal.
    static func isStopped(_ process: Int32) -> Bool {
        parse(text("/proc/\(process)/stat"))?.state == "T"
    }

    /// Parses `/proc/PID/stat`. The parenthesised process name may contain any character, including parentheses.
    package static func parse(_ line: String) -> (state: String, user: Int, system: Int)? {
        guard let end = line.lastIndex(of: ")") else { return nil }
        let fields = line[line.index(after: end)...].split(separator: " ")
        guard fields.count > 12, let user = Int(fields[11]), let system = Int(fields[12]) else { return nil }
        return (String(fields[0]), user, system)
    }

    /// Returns the process listening on a local port, or `nil` if none is visible to this user.
    static func listening(on port: UInt16) -> Int32? {
        let inodes = ["/proc/net/tcp", "/proc/net/tcp6"].compactMap { inode(listeningOn: port, in: text($0)) }
        guard !inodes.isEmpty else { return nil }
        let files = FileManager.default
        for name in (try? files.contentsOfDirectory(atPath: "/proc")) ?? [] {
            guard let process = Int32(name) else { continue }
            let directory = "/proc/\(name)/fd"
            for descriptor in (try? files.contentsOfDirectory(atPath: directory)) ?? [] {
                let target = try? files.destinationOfSymbolicLink(atPath: "\(directory)/\(descriptor)")
                if let target, inodes.contains(where: { target == "socket:[\($0)]" }) { return process }
            }
        }
        return nil
    }

    /// Returns the inode of the socket in state LISTEN (0A) on `port`, given the contents of `/proc/net/tcp`.
    package static func inode(listeningOn port: UInt16, in table: String) -> String? {
        for line in table.split(separator: "\n").dropFirst() {
            let fields = line.split(separator: " ")
            guard fields.count > 9, fields[3] == "0A", let colon = fields[1].lastIndex(of: ":"),
                UInt16(fields[1][fields[1].index(after: colon)...], radix: 16) == port
            else { continue }
            return String(fields[9])
        }
        return nil
    }

    private static func text(_ path: String) -> String {
        guard let handle = FileHandle(forReadingAtPath: path) else { return "" }
        return String(decoding: handle.readDataToEndOfFile(), as: UTF8.self)
    }
}

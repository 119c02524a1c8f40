import Foundation

/// Finds the process that owns the other end of a loopback connection, using Linux's /proc.
enum SocketOwner {
    /// - Parameter candidates: process IDs, which must belong to the current user.
    static func find(of accepted: LoopbackSocket, among candidates: [Int32]) -> Int32? {
        guard let inode = inode(from: accepted.remotePort, to: accepted.port) else { return nil }
        let wanted = "socket:[\(inode)]"
        return candidates.first { process in
            let directory = "/proc/\(process)/fd"
            let names = (try? FileManager.default.contentsOfDirectory(atPath: directory)) ?? []
            return names.contains {
                (try? FileManager.default.destinationOfSymbolicLink(atPath: "\(directory)/\($0)")) == wanted
            }
        }
    }

    /// Returns the inode of the socket that connects port `local` to port `remote`.
    private static func inode(from local: UInt16, to remote: UInt16) -> String? {
        let table = Machine.contents(of: "/proc/net/tcp")
        let ends = String(format: ":%04X 0100007F:%04X", Int(local), Int(remote))
        guard let found = table.range(of: Data(ends.utf8)) else { return nil }
        let columns = String(decoding: table[found.upperBound...].prefix(120), as: UTF8.self).split(separator: " ")
        return columns.count > 6 ? String(columns[6]) : nil
    }
}

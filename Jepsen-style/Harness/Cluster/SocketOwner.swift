import Foundation

/// Finds the process that owns the other end of a loopback connection, using Linux's /proc.
enum SocketOwner {
    /// - Parameter candidates: process IDs, which must belong to the current user.
    static func find(of accepted: LoopbackSocket, among candidates: [Int32]) -> Int32? {
        let (local, remote) = (accepted.remotePort, accepted.port)
        guard let inode = queriedInode(from: local, to: remote) ?? listedInode(from: local, to: remote) else {
            return nil
        }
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
    private static func queriedInode(from local: UInt16, to remote: UInt16) -> String? {
        let byFamily: UInt8 = 20
        let inodeOffset = 84
        let address: [UInt8] = [127, 0, 0, 1, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0]
        // A little-endian nlmsghdr, then an inet_diag_req_v2 for TCP over IPv4, in any state and without a cookie.
        var request: [UInt8] = [72, 0, 0, 0, byFamily, 0, 1, 0, 0, 0, 0, 0, 0, 0, 0, 0]
        request += [2, 6, 0, 0, 255, 255, 255, 255]
        for port in [local, remote] { request += [UInt8(port >> 8), UInt8(port & 255)] }
        request += address + address
        request += [0, 0, 0, 0, 255, 255, 255, 255, 255, 255, 255, 255]
        guard let kernel = LoopbackSocket.diagnostics(), kernel.send(request) == .moved([]),
            case .moved(let reply) = kernel.receive(), reply.count >= inodeOffset + 4, reply[4] == byFamily
        else { return nil }
        return String(reply[inodeOffset...].prefix(4).reversed().reduce(0) { $0 << 8 | Int($1) })
    }

    /// The fallback for kernels without sock_diag. Listing all sockets stalls the proxy for milliseconds.
    private static func listedInode(from local: UInt16, to remote: UInt16) -> String? {
        let table = HostTools.contents(of: "/proc/net/tcp")
        let ends = String(format: ":%04X 0100007F:%04X", Int(local), Int(remote))
        guard let found = table.range(of: Data(ends.utf8)) else { return nil }
        let columns = String(decoding: table[found.upperBound...].prefix(120), as: UTF8.self).split(separator: " ")
        return columns.count > 6 ? String(columns[6]) : nil
    }
}

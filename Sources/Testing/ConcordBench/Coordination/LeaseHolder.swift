import ConcordClient
import ConcordLinux
import ConcordLoad
import ConcordText
import Foundation

/// Creates and renews leases with raw requests, because the client library would renew them on its own schedule.
struct LeaseHolder {
    private struct Grant: Decodable {
        var lease: String
    }

    private static let connectionsMax = 200
    /// The most leases that the server renews in one request.
    private static let leasesPerRenewal = 10_000

    private(set) var leases: [String] = []
    private let connections: HTTPConnections

    init(_ count: Int, ttlMilliseconds: Int64, at endpoint: HostAndPort, progress: (Int) -> Void = { _ in }) throws {
        connections = try HTTPConnections(min(count, LeaseHolder.connectionsMax), to: [endpoint])
        let request = HTTPConnection.request("POST", "/v1/leases", body: "{\"ttl\":\"\(ttlMilliseconds)ms\"}")
        let decoder = JSONDecoder()
        while leases.count < count {
            let part = min(connections.all.count, count - leases.count)
            for body in try connections.ask(Array(repeating: request, count: part)) {
                leases.append(try decoder.decode(Grant.self, from: Data(body)).lease)
            }
            progress(leases.count)
        }
    }

    func renewAll() throws {
        for first in stride(from: 0, to: leases.count, by: LeaseHolder.leasesPerRenewal) {
            try renew(first..<min(leases.count, first + LeaseHolder.leasesPerRenewal))
        }
    }

    /// Renews some of the leases with one request.
    /// - Throws: if any of them has expired.
    func renew(_ range: Range<Int>) throws {
        let list = leases[range].map { "\"\($0)\"" }.joined(separator: ",")
        let request = HTTPConnection.request("POST", "/v1/leases/keepalive", body: "{\"leases\":[\(list)]}")
        let body = try connections.ask([request])[0]
        guard String(decoding: body, as: UTF8.self).range(of: "\"code\"", options: .literal) == nil else {
            throw BenchFailure(description: "a lease expired although it was renewed in time")
        }
    }
}

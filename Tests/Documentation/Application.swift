// The names that Swift examples in the documentation use for the reader's own code. `.ci/check-swift` compiles each
// example as a method of this type.
import ConcordClient
import ConcordTestKit
import Foundation

struct Application: Sendable {
    let concord: ConcordClient
    let cluster: VirtualCluster
    let bank: any CommitParticipant
    let stock: any CommitParticipant
    let bucket: any Component
    let database: any Component
    let files: any Component
    let images: any Component
    let payments: any Component
    let scheduler: any Component
    let server: any Component

    func call(_ url: String) async throws -> String { url }
    func gracefulShutdown() async throws {}
}

protocol Component: Sendable {
    func export() async throws
    func get(_ key: String) async throws -> (body: Data, etag: String)?
    func migrate(fence: FencingToken) async throws
    func ping() async throws
    func put(_ key: String, _ body: Data, ifMatch etag: String?) async throws -> Bool
    func resize(_ name: ConcordValue) async throws
    func run() async throws
    func runDueJobs(fence: FencingToken) async throws
    func settle(fence: Int64) async throws
    func storedToken() throws -> FencingToken
    func writeDurably(_ contents: [UInt8], with token: FencingToken) throws
}

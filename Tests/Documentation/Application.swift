// The names that Swift examples in the documentation use for the reader's own code. `.ci/check-swift` compiles each
// example as a method of this protocol.
import ConcordClient
import Foundation

protocol Application: Sendable {
    var concord: ConcordClient { get }
    var bank: any CommitParticipant { get }
    var stock: any CommitParticipant { get }
    var bucket: any Component { get }
    var database: any Component { get }
    var files: any Component { get }
    var images: any Component { get }
    var payments: any Component { get }
    var scheduler: any Component { get }
    var server: any Component { get }

    func call(_ url: String) async throws -> String
}

protocol Component: Sendable {
    func export() async throws
    func get(_ key: String) async throws -> (body: Data, etag: String)?
    func migrate(fence: FencingToken) async throws
    func put(_ key: String, _ body: Data, ifMatch etag: String?) async throws -> Bool
    func resize(_ name: ConcordValue) async throws
    func run() async throws
    func runDueJobs(fence: FencingToken) async throws
    func settle(fence: Int64) async throws
    func storedToken() throws -> FencingToken
    func writeDurably(_ contents: [UInt8], with token: FencingToken) throws
}

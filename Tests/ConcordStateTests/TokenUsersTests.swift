import ConcordModel
import Testing

/// A fleet shows one token to a cluster, every five seconds.
@Suite struct TokenUsersTests {
    private struct Fleet {
        var users = TokenUsers()
        var token = AccessToken(id: [0x61], proof: .digest(Fleet.digest(1)))
        var secrets: [UInt8]
        var clock: UInt64 = 1
        /// The rounds that would have caused a write.
        var writesCount = 0

        static func digest(_ secret: UInt8) -> [UInt8] { [UInt8](repeating: secret, count: AccessLimits.digestBytes) }

        init(of count: Int) { secrets = [UInt8](repeating: 1, count: count) }

        var behind: [Int] { numbers(users.behind(token, clock: clock)) }
        var lockedOut: [Int] { numbers(users.lockedOut(of: token, clock: clock)) }

        private func numbers(_ seen: [TokenSighting]) -> [Int] {
            seen.compactMap { Int(String(decoding: $0.address, as: UTF8.self)) }.sorted()
        }

        mutating func rotate(to secret: UInt8, overlap: UInt64) {
            if case .digest(let previous) = token.proof { token.previousDigest = previous }
            token.proof = .digest(Fleet.digest(secret))
            token.previousExpiresAt = clock + overlap
        }

        @discardableResult mutating func show(_ secret: UInt8, from machine: Int, ago: UInt64 = 0) -> Bool {
            let digest = Fleet.digest(secret)
            let isOld = digest == token.previousDigest && clock < token.previousExpiresAt ?? 0
            let standing: TokenSighting.Standing = token.proof == .digest(digest) ? .current : isOld ? .old : .refused
            return users.add(TokenSighting(from: Array("\(machine)".utf8), digest: digest, standing, at: clock - ago))
        }

        mutating func run(seconds: Int, round: Int = 5) {
            for _ in 0..<seconds / round {
                clock += UInt64(round) * 1000
                let changes = secrets.enumerated().map { show($1, from: $0) }
                if changes.contains(true) { writesCount += 1 }
            }
        }
    }

    private static let sizes = [1, 40, SightingLimits.usersMax + 10]

    @Test(arguments: [0, 2000] as [UInt64])
    func `a refusal that another member reports late stays gone, and a new one counts`(ago: UInt64) {
        var fleet = Fleet(of: 1)
        fleet.run(seconds: 10)
        fleet.rotate(to: 2, overlap: 0)
        fleet.run(seconds: 10)
        #expect(fleet.lockedOut == [0])
        let arrival = TokenSighting(from: Array("0".utf8), digest: [UInt8](), .gone, at: fleet.clock)
        let changes = [fleet.users.add(arrival), fleet.users.add(arrival)]
        fleet.show(1, from: 0, ago: ago)
        #expect(changes == [true, false] && fleet.lockedOut == [] && fleet.users.troubledAt == nil)
        fleet.run(seconds: 5)
        #expect(fleet.lockedOut == [0])
    }

    @Test(arguments: sizes) func `a steady fleet of any size causes a write in ten minutes`(_ count: Int) {
        var fleet = Fleet(of: count)
        fleet.run(seconds: 1800, round: 200)
        #expect(fleet.writesCount == 3)
    }

    @Test(arguments: sizes) func `those who have yet to follow are named, until the last has`(_ count: Int) {
        var fleet = Fleet(of: count)
        fleet.run(seconds: 5)
        fleet.rotate(to: 2, overlap: 86_400_000)
        #expect(fleet.behind.count == min(count, SightingLimits.usersMax))
        for remainder in 0..<3 {
            for machine in stride(from: remainder, to: count, by: 3) { fleet.secrets[machine] = 2 }
            fleet.run(seconds: 10)
            #expect(fleet.behind == fleet.secrets.indices.filter { fleet.secrets[$0] == 1 })
        }
    }

    @Test func `a quiet user for which there was no room is named once it is refused`() {
        var fleet = Fleet(of: SightingLimits.usersMax)
        fleet.run(seconds: 5)
        fleet.show(1, from: 999)
        fleet.rotate(to: 2, overlap: 0)
        fleet.secrets = fleet.secrets.map { _ in 2 }
        fleet.run(seconds: 5)
        fleet.show(1, from: 999)
        #expect(fleet.users.isCrowded && fleet.lockedOut == [999])
    }

    @Test func `a late report from another member does not undo a follower`() {
        var fleet = Fleet(of: 1)
        fleet.run(seconds: 60)
        fleet.rotate(to: 2, overlap: 86_400_000)
        fleet.show(2, from: 0)
        fleet.show(1, from: 0, ago: 1)
        #expect(fleet.behind == [])
    }

    @Test func `of two programs at one address, the one that is behind counts until it follows`() {
        var fleet = Fleet(of: 1)
        fleet.rotate(to: 2, overlap: 86_400_000)
        fleet.secrets = [2]
        for _ in 0..<200 {
            fleet.run(seconds: 10)
            fleet.show(1, from: 0)
            #expect(fleet.behind == [0])
        }
        fleet.run(seconds: 660)
        #expect(fleet.behind == [])
    }

    @Test func `a refusal names those who were let in before, and no stranger`() {
        var fleet = Fleet(of: 2)
        fleet.run(seconds: 10)
        for guess in 10..<UInt8(50) { fleet.show(guess, from: Int(guess)) }
        #expect(fleet.lockedOut == [] && fleet.users.refusedAt == fleet.clock)
        fleet.rotate(to: 2, overlap: 0)
        fleet.secrets[0] = 2
        fleet.run(seconds: 10)
        #expect(fleet.lockedOut == [1])
        var restored = fleet
        restored.rotate(to: 1, overlap: 0)
        fleet.secrets[1] = 2
        fleet.run(seconds: 5)
        #expect(fleet.lockedOut == [] && restored.lockedOut == [])
    }
}

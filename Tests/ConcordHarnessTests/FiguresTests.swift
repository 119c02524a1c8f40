import ConcordHarness
import Testing

@Suite struct FiguresTests {
    private func figures(failures: Int, pause: Int, leaders: Int) -> Figures {
        var figures = Figures(
            requestsCount: 1200, successes: [], time: .milliseconds(pause), leaderChangesCount: leaders)
        figures.failuresCount = failures
        return figures
    }

    @Test(arguments: [([1, 9, 2], 7), ([6, 7, 11], 6), ([1, 2, 3], 7), ([], 10)])
    func `the longest pause may lie at the start, in the middle or at the end`(successes: [Int], pause: Int) {
        let figures = Figures(
            requestsCount: 5, successes: successes.map { .seconds($0) }, time: .seconds(10), leaderChangesCount: 0)
        #expect(figures.pause == .seconds(pause) && figures.failuresCount == 5 - successes.count)
    }

    @Test func `a row is lost only beyond each margin`() {
        let etcd = figures(failures: 30, pause: 1000, leaders: 1)
        #expect(figures(failures: 42, pause: 1500, leaders: 2).losses(against: etcd) == [])
        #expect(figures(failures: 43, pause: 1500, leaders: 2).losses(against: etcd) == ["failures"])
        #expect(figures(failures: 42, pause: 1501, leaders: 2).losses(against: etcd) == ["pause"])
        #expect(figures(failures: 42, pause: 1500, leaders: 3).losses(against: etcd) == ["leaders"])
    }

    @Test func `a holder that stops in any run loses a bulk row, whatever etcd's holders do`() {
        var good = figures(failures: 0, pause: 100, leaders: 0)
        var bad = good
        bad.stoppedHoldersCount = 1
        #expect(bad.losses(against: good) == [])
        good.bulkWritesCount = 40
        bad.bulkWritesCount = 40
        #expect(good.losses(against: good) == [])
        #expect(Figures(medianOf: [bad, good, good]).losses(against: bad) == ["holders"])
    }

    @Test func `an abandoned lease may last twice its TTL`() {
        var own = figures(failures: 0, pause: 100, leaders: 0)
        own.abandonedLifetime = .seconds(10)
        #expect(own.losses(against: own) == [])
        own.abandonedLifetime = .milliseconds(10_001)
        #expect(Figures(medianOf: [own]).losses(against: own) == ["expiry"])
    }

    @Test func `each figure has its own median`() {
        let runs = [
            figures(failures: 5, pause: 900, leaders: 0), figures(failures: 90, pause: 300, leaders: 1),
            figures(failures: 0, pause: 100, leaders: 7),
        ]
        #expect(Figures(medianOf: runs) == figures(failures: 5, pause: 300, leaders: 1))
    }
}

import ConcordSimulator
import ConcordBytes

/// Meets the ZooKeeper port's logins, limits, timers and failures, and predicts every byte of its answers, its logs and
/// its metrics. Each step is an episode on a cluster of its own.
final class ZooKeeperScenario: Scenario {
    private typealias Play = (ZooKeeperEpisode) -> () throws -> Void

    var trace: ((String) -> Void)?
    private(set) var stepsCount = 0
    private let seed: UInt64
    private var random: SeededRandom

    init(seed: UInt64) {
        self.seed = seed
        random = SeededRandom(seed: seed ^ 0x5A4F_4F4B)
    }

    func run() throws {
        typealias Episode = ZooKeeperEpisode
        let light: [Play] = [
            Episode.pipeline, Episode.writeAtLimits, Episode.askWords, Episode.meetACL, Episode.collectIdentities,
            Episode.logIn, Episode.logIn, Episode.readJAASFiles, Episode.useToken, Episode.exceedRate,
            Episode.greetBadly, Episode.resumeSession, Episode.renewSession, Episode.letExpire, Episode.failWrite,
            Episode.failConnect, Episode.overtakeWrite, Episode.waitForAdmission, Episode.meetRequestMemory,
            Episode.meetResponseMemory, Episode.stopServing, Episode.abandonWatches,
        ]
        let heavy: [Play] = [
            Episode.shareCommands, Episode.useManyChildren, Episode.useManyWatches, Episode.notifyManyWatchers,
            Episode.floodWithRequests, Episode.sendLargeMulti, Episode.changeInBursts,
        ]
        for (position, play) in (light + [heavy[Int(seed % UInt64(heavy.count))]]).enumerated() {
            stepsCount += 1
            trace?("step \(stepsCount)")
            let episode = try Episode(seed: random.next(), isHeavy: position == light.count, trace: trace)
            try play(episode)()
            try episode.end()
        }
    }
}

import ConcordSimulator
import ConcordBytes

/// Meets the ZooKeeper port's logins, limits, timers and failures, and predicts every byte of its answers, its logs and
/// its metrics. Each step is an episode on a cluster of its own.
final class ZooKeeperScenario: Scenario {
    private typealias Stage = ZooKeeperEpisode

    var trace: ((String) -> Void)?
    private(set) var stepsCount = 0
    private let seed: UInt64
    var random: SeededRandom
    var paths: Paths?

    init(seed: UInt64) {
        self.seed = seed
        random = SeededRandom(seed: seed ^ 0x5A4F_4F4B)
    }

    var episodes: [Episode] { lightEpisodes + heavyEpisodes }

    func run() throws {
        let heavy = heavyEpisodes[Int(seed % UInt64(heavyEpisodes.count))]
        for episode in Episode.steps(lightEpisodes + [heavy]).joined() {
            stepsCount += 1
            try naming(episode, episode.run)
        }
    }

    private var lightEpisodes: [Episode] {
        [
            Episode("pipelined requests and their notifications keep their order", play(Stage.pipeline)),
            Episode("a path, value or ACL is accepted up to its limit", play(Stage.writeAtLimits)),
            Episode("four-letter words describe the member", play(Stage.askWords)),
            Episode("each operation and notification needs its permission in the ACL", play(Stage.meetACL)),
            Episode("a connection has a bounded list of identities", play(Stage.collectIdentities)),
            Episode("only a correct DIGEST-MD5 response logs in", times: 2, play(Stage.logIn)),
            Episode("a wrong JAAS file is refused with its cause", play(Stage.readJAASFiles)),
            Episode("a client has the rights of its token, and is dropped when it loses them", play(Stage.useToken)),
            Episode("a rate limit delays requests and loses none", play(Stage.exceedRate)),
            Episode("a bad or missing packet ends its connection with a reason", play(Stage.greetBadly)),
            Episode("a session keeps its timeout, and needs its password to move", play(Stage.resumeSession)),
            Episode("a session gets replies only while a renewal covers them", play(Stage.renewSession)),
            Episode("ephemeral, container and TTL nodes go soon after their time", play(Stage.letExpire)),
            Episode("a write with an unknown outcome ends its connection", play(Stage.failWrite)),
            Episode("a connect request waits one second for a leader", play(Stage.failConnect)),
            Episode("a delayed write of an earlier connection takes no effect", play(Stage.overtakeWrite)),
            Episode("a write that is not admitted waits without an error", play(Stage.waitForAdmission)),
            Episode("without memory, a connection may have 4 KiB of requests", play(Stage.meetRequestMemory)),
            Episode("without memory, a reply waits until the last is read", play(Stage.meetResponseMemory)),
            Episode("a member that stops or cannot serve closes its connections", play(Stage.stopServing)),
            Episode("a connection's watches end with it", play(Stage.abandonWatches)),
        ]
    }

    /// A seed runs one of these.
    private var heavyEpisodes: [Episode] {
        [
            Episode("consecutive writes share a command up to its limits", play(Stage.shareCommands, isHeavy: true)),
            Episode(
                "a long list comes from the worker, and keeps its place", play(Stage.useManyChildren, isHeavy: true)),
            Episode("many watches are restored over several turns", play(Stage.useManyWatches, isHeavy: true)),
            Episode("a burst of notifications is spread over turns", play(Stage.notifyManyWatchers, isHeavy: true)),
            Episode(
                "a turn reads and answers a bounded number of requests", play(Stage.floodWithRequests, isHeavy: true)),
            Episode("a multi has at most 65,536 operations and 6 MiB", play(Stage.sendLargeMulti, isHeavy: true)),
            Episode("the worker reads a burst of more than 2,000 changes", play(Stage.changeInBursts, isHeavy: true)),
            Episode(also: "the last watches are announced to the end", play(Stage.announceInTurns, isHeavy: true)),
        ]
    }

    private func play(_ script: @escaping (Stage) -> () throws -> Void, isHeavy: Bool = false) -> () throws -> Void {
        { [self] in
            let stage = try Stage(seed: random.next(), isHeavy: isHeavy, paths: paths, trace: trace)
            try script(stage)()
            try stage.end()
        }
    }
}

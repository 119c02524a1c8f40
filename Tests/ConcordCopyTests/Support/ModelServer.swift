import ConcordBytes
import ConcordCopy
import ConcordModel
import ConcordState

/// What the models of all services share. One that stands for Concord has the real table of moves.
class ModelServer {
    let isConcord: Bool
    var now: UInt64 = 0
    var moves = MoveTable()
    /// Connections end with their term.
    private(set) var term: UInt64 = 1
    private(set) var downUntil: UInt64 = 0

    init(isConcord: Bool) { self.isConcord = isConcord }

    func raiseRevision(to least: UInt64) {}

    func changeLeader() {
        term += 1
        downUntil = now + 1000
    }

    /// Starts again without data, which takes longer than any pause of a copier.
    func wipe() {
        term += 1
        downUntil = now + 5000
        moves = MoveTable()
    }

    func perform(_ operation: MoveOperation) -> MoveRule? {
        do { try moves.perform(operation, at: now) } catch { return error }
        raiseRevision(to: operation.leastRevision)
        return nil
    }

    /// Returns the rule that a write breaks.
    /// - Parameter run: the one that the write shows, or 0.
    func check(run: UInt64, touches: (Move) -> Bool) -> MoveRule? {
        do { try moves.check(run == 0 ? [] : [LockToken(ofMove: run)], touches: touches) } catch { return error }
        return nil
    }

    /// Returns the claim of a new process.
    func claim(_ direction: Move.Direction, of prefixes: [KeyPrefix], in world: ModelWorld) -> MoveClaim {
        MoveClaim(
            direction, prefixes: prefixes, peers: ["other"], at: Register(server: self, world: world),
            random: world.random.next())
    }

    private final class Register: MoveRegister {
        private let server: ModelServer
        private unowned let world: ModelWorld

        init(server: ModelServer, world: ModelWorld) {
            self.server = server
            self.world = world
        }

        func moves() throws(CopyFailure) -> [Move] { try world.carry([server], to: server) { $0.moves.all }[0] }

        func report(_ operation: MoveOperation) throws(CopyFailure) {
            if let rule = try world.carry([operation], to: server, server.perform)[0] { throw .refused(rule.text) }
        }
    }
}

internal import ConcordAgentCore
internal import ConcordDrivers
internal import ConcordLinux

/// The folder of `--state`, with the one file that an agent keeps. Only its user can read that, since it holds tokens.
final class StateFolder: Sendable {
    private static let name = "memory"

    private let path: String
    private let wakeup: Wakeup
    private let unwritten: Mailbox<AgentMemory>

    init(_ path: String) throws(SystemError) {
        self.path = path
        wakeup = try Wakeup()
        unwritten = Mailbox(waking: wakeup)
    }

    /// Returns `nil` if there is no file.
    func read() throws(SystemError) -> AgentMemory? {
        let bytes: [UInt8]
        do throws(SystemError) {
            bytes = try Descriptor.reading("\(path)/\(StateFolder.name)").read(
                count: 2 * AgentLimits.rememberedBytesMax)
        } catch {
            if error.isNotFound { return nil } else { throw error }
        }
        guard let memory = try? AgentMemory(decoding: bytes) else {
            throw SystemError(
                operation: "read \(path)/\(StateFolder.name)", text: "it is damaged, or of a later release")
        }
        return memory
    }

    func keep(_ memory: AgentMemory) { unwritten.post(memory) }

    /// Writes the latest memory, again and again. A disk that hangs holds up only this thread.
    /// - Parameter report: gets why a write has failed, or `nil` after a success.
    func write(reportingTo report: (String?) -> Void) -> Never {
        var latest: AgentMemory?
        while true {
            _ = wakeup.wait(milliseconds: Int32(AgentLimits.refreshMilliseconds))
            latest = unwritten.takeAll().last ?? latest
            guard let bytes = latest?.encoded else { continue }
            do throws(SystemError) {
                _ = try Directory.create(path)
                let directory = try Directory(path)
                let draft = StateFolder.name + ".new"
                let file = try directory.open(draft, creating: true)
                try file.truncate(to: 0)
                try file.write(bytes, at: 0)
                try file.synchronize()
                try directory.rename(draft, to: StateFolder.name)
                try directory.synchronize()
                latest = nil
                report(nil)
            } catch {
                try? overwrite(with: bytes)
                report("\(error)")
            }
        }
    }

    /// A full disk has no room for a draft, and the old file would revive what has been removed since. If this fails too,
    /// the file is left empty or fails its checksum.
    private func overwrite(with bytes: [UInt8]) throws(SystemError) {
        let file = try Directory(path).open(StateFolder.name, creating: true)
        let isWritten = (try? file.write(bytes, at: 0)) != nil
        try file.truncate(to: isWritten ? bytes.count : 0)
        try file.synchronize()
    }
}

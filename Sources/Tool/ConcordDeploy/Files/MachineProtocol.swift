import ConcordAPI

/// What travels over SSH to docker/deploy/concord-member, and back.
///
/// Files travel on the standard streams, never as arguments: a line `file PATH BASE64` for each, and then `end`.
package enum MachineProtocol {
    /// `clear` points this link at the data that it has set aside.
    static let clearedData = "/var/lib/concord.old/"

    /// The machine's own script may be older or missing, so the workstation's copy is part of the command.
    /// - Returns: the command for the machine's shell.
    package static func commandLine(_ command: MachineCommand, script: [UInt8]) -> String {
        let variables = command.data.map { ["env", "CONCORD_DATA=\($0)"] } ?? []
        let text = "\"$(echo \(String(decoding: Base64.encode(script), as: UTF8.self)) | base64 -d)\""
        return "\(quoted(variables + ["bash", "-c"])) \(text) \(quoted(["concord-member"] + command.words))"
    }

    static func quoted(_ words: [String]) -> String { words.map(ShellWord.quoted).joined(separator: " ") }

    package static func encode(_ files: [String: [UInt8]]) -> [UInt8] {
        var bytes: [UInt8] = []
        for (path, contents) in files.sorted(by: { $0.key < $1.key }) {
            bytes += Array("file \(path) ".utf8) + Base64.encode(contents) + [UInt8(ascii: "\n")]
        }
        return bytes + Array("end\n".utf8)
    }

    /// Reads the output of `report`, which ends with `state STATE` instead. A login script may print others.
    package static func machine(fromReport text: String) -> MachineFacts? {
        var machine = MachineFacts(.new)
        for line in text.split(whereSeparator: \.isNewline) {
            let words = line.split(separator: " ")
            if words.count == 3, words[0] == "file" {
                machine.files[String(words[1])] = Base64.decode(Array(words[2].utf8))
            } else if words.count == 2, words[0] == "state", let state = MachineFacts.State(rawValue: String(words[1]))
            {
                machine.state = state
                return machine
            }
        }
        return nil
    }
}

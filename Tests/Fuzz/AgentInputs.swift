import ConcordAPI
import ConcordAgentCore
import ConcordBytes
import ConcordConsul
import ConcordModel

/// Fuzzes what an agent reads from its state folder, its members and its callers, and what it tells a member; the first
/// byte chooses. Whatever is accepted must come back unchanged from its encoding, or fit into the log.
func fuzz(_ input: [UInt8]) {
    let rest = Array(input.dropFirst())
    switch (input.first ?? 0) % 4 {
    case 0: fuzzMemory(rest)
    case 1:
        guard let neighbours = try? [Neighbour](decoding: rest) else { return }
        precondition((try? [Neighbour](decoding: neighbours.encoded)) == neighbours, "neighbours have changed")
        precondition(neighbours.allSatisfy { Machine.isName($0.name) }, "a neighbour has no name")
    case 2: fuzzReport(rest)
    default:
        guard let content = try? MachineReportDocument.read(rest) else { return }
        let again = try? MachineReportDocument.read(MachineReportDocument.body(of: content))
        precondition(again == content, "what an agent tells has changed")
    }
}

/// No mutation would find the checksum, so the input is also tried with the right one.
private func fuzzMemory(_ bytes: [UInt8]) {
    var sealed = ByteWriter()
    sealed.writeRaw(bytes)
    sealed.write(SipHash128.hash(bytes))
    for file in [bytes, sealed.bytes] {
        guard let memory = try? AgentMemory(decoding: file) else { continue }
        precondition((try? AgentMemory(decoding: memory.encoded)) == memory, "a memory has changed")
    }
}

/// The input has a line each for the path and the query, and then the body.
private func fuzzReport(_ bytes: [UInt8]) {
    let parts = bytes.split(separator: 0x0A, maxSplits: 2, omittingEmptySubsequences: false) + [[], []]
    for isConsul in [false, true] {
        guard let report = StatedReport(path: parts[0], query: parts[1], body: Array(parts[2]), isConsul: isConsul)
        else { continue }
        precondition(report.instance?.isWellFormed ?? isConsul, "a report names no instance")
        precondition(!isConsul || CheckDefinition.isName(report.check), "a report names no check")
    }
}

import ConcordAPI
import FoundationEssentials

/// Fuzzes a node document, as the client library reads it. Whatever its own reader accepts, `JSONDecoder` must read in
/// the same way.
func fuzz(_ input: [UInt8]) {
    guard let read = NodeReader.read(input) else { return }
    let decoded = try? JSONDecoder().decode(NodeDocument.self, from: Data(input))
    precondition(read.node == decoded, "the reader differs from JSONDecoder")
}

import ConcordAPI
import FoundationEssentials

/// Fuzzes a node or a listing, as the client library reads it. Whatever its own reader accepts, `JSONDecoder` must read
/// in the same way.
func fuzz(_ input: [UInt8]) {
    if let listing = NodeReader.read(listing: input) {
        let decoded = try? JSONDecoder().decode(ListingDocument.self, from: Data(input))
        precondition(listing == decoded, "the reader differs from JSONDecoder")
    }
    guard let read = NodeReader.read(input) else { return }
    let decoded = try? JSONDecoder().decode(NodeDocument.self, from: Data(input))
    precondition(read.node == decoded, "the reader differs from JSONDecoder")
}

import ConcordBytes
import ConcordDrivers

/// Fuzzes the frames of a multiplexed connection. They must not depend on how the bytes arrive, and each must be written
/// as it was read.
func fuzz(_ input: [UInt8]) {
    let whole = frames(in: input, pieceBytes: max(input.count, 1))
    precondition(whole == frames(in: input, pieceBytes: 1), "the frames depend on the pieces")
    precondition(input.starts(with: whole), "a frame is written differently")
}

/// Returns the complete frames before the first malformed one, written again.
private func frames(in input: [UInt8], pieceBytes: Int) -> [UInt8] {
    var (queue, output) = (ByteQueue(), ByteQueue())
    for start in stride(from: 0, to: input.count, by: pieceBytes) {
        queue.append(input[start...].prefix(pieceBytes))
        do {
            while let frame = try MultiplexFrame.take(from: &queue) {
                frame.write(to: &output)
                if frame.kind == .request || frame.kind == .response { output.append(queue.take(frame.count)) }
            }
        } catch {
            break
        }
    }
    return output.take(output.count)
}

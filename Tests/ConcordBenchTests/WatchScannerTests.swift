import ConcordBench
import ConcordBytes
import ConcordLoad
import Testing

@Suite struct WatchScannerTests {
    private static let stream =
        "HTTP/1.1 200 OK\r\nContent-Type: application/x-ndjson\r\nTransfer-Encoding: chunked\r\n\r\n"
        + "1f\r\n{\"type\":\"synced\",\"revision\":7}\n\r\n"
        + "60\r\n{\"type\":\"events\",\"revision\":12,\"events\":[{\"type\":\"put\"}]}\n"
        + "{\"type\":\"events\",\"revision\":13,\"events\":[]}\n\r\n"
        + "21\r\n{\"type\":\"progress\",\"revision\":15}\n\r\n"
        + "30\r\n{\"type\":\"end\",\"reason\":\"stopping\",\"revision\":15}\n\r\n0\r\n\r\n"

    @Test func `the relevant lines are found however the stream is split`() {
        let bytes = [UInt8](WatchScannerTests.stream.utf8)
        for size in 1...bytes.count {
            var input = ByteQueue()
            var reported: [WatchScanner.Line] = []
            for start in stride(from: 0, to: bytes.count, by: size) {
                input.append(bytes[start..<min(start + size, bytes.count)])
                while let line = WatchScanner.next(&input) { reported.append(line) }
            }
            let end = "{\"type\":\"end\",\"reason\":\"stopping\",\"revision\":15}"
            let whole: [WatchScanner.Line] = [.begun, .events(revision: 12), .events(revision: 13), .ended(end)]
            #expect(reported == whole, "in pieces of \(size)")
            #expect(input.isEmpty)
        }
    }

    @Test func `events of a shared stream name their watch`() {
        var input = ByteQueue()
        input.append([UInt8]("{\"type\":\"events\",\"id\":\"42\",\"revision\":7,\"events\":[]}\n".utf8))
        input.append([UInt8]("{\"type\":\"events\",\"id\":\"4\n".utf8))
        #expect(WatchScanner.next(&input) == .sharedEvents(watch: 42, revision: 7))
        #expect(WatchScanner.next(&input) == .sharedEvents(watch: 4, revision: 0), "a line that was cut off")
    }

    @Test func `an error status ends the watch`() {
        var input = ByteQueue()
        input.append([UInt8]("HTTP/1.1 503 Service Unavailable\r\nContent-Length: 2\r\n\r\n{}".utf8))
        #expect(WatchScanner.next(&input) == .ended("HTTP/1.1 503 Service Unavailable"))
        #expect(WatchScanner.next(&input) == nil)
    }
}

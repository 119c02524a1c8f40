import ConcordAPI
import ConcordBytes
import ConcordModel
import Testing

/// A member reads and writes the documents of a lock without Foundation, with which the library does.
@Suite struct LockDocumentTests {
    @Test(arguments: ["/", "/a/b", "/ü\"\\\t\u{1}\u{2028}"], [false, true])
    func `a grant and a release have the bytes of their documents`(path: String, isRepeated: Bool) {
        var (grant, release) = (ByteWriter(), ByteWriter())
        grant.writeLockGrant(Key(text: path), to: LeaseID(0xAB), token: 7, revision: 19, isRepeated: isRepeated)
        release.writeLockRelease(Key(text: path), revision: 19)
        let document = LockGrantDocument(
            path: path, token: 7, lease: "00000000000000ab", revision: 19, repeated: isRepeated)
        #expect(grant.bytes == JSONDocument.encode(document))
        #expect(release.bytes == JSONDocument.encode(LockReleaseDocument(path: path, revision: 19)))
    }

    @Test func `a lease's grant and end have the bytes of their documents`() {
        var (grant, end) = (ByteWriter(), ByteWriter())
        grant.writeLeaseGrant(LeaseID(0xAB), ttlMilliseconds: 7, isLockGranted: nil)
        end.writeLeaseEnd(LeaseID(0xAB), revision: 19)
        let id = "00000000000000ab"
        #expect(grant.bytes == JSONDocument.encode(LeaseDocument(lease: id, ttlMilliseconds: 7, revision: 0xAB)))
        #expect(end.bytes == JSONDocument.encode(LeaseEndDocument(lease: id, revision: 19)))
    }

    @Test func `a request for a lease is read or refused as by the strict decoder`() {
        let members = [
            #""ttl":"2s""#, #""\u0074tl" : "3m""#, #""ttl":"2""#, #""ttl":2"#, #""ttl":null"#, #""x":1"#, "",
        ]
        let objects = members.flatMap { first in ["{\(first)}"] + members.map { "{\(first),\($0)}" } }
        for text in objects + ["", "[]", #"{"ttl":"1s"}x"#, "\u{FEFF}" + #"{"ttl":"1s"}"#] {
            let body = Array(text.utf8)
            #expect(
                (try? LeaseRequest(body: body)) == (try? JSONDocument.decodeRequest(LeaseRequest.self, from: body)),
                "\(text)")
        }
    }

    @Test func `a request is read or refused as by the strict decoder`() {
        let members = [
            #""lease":"1""#, #""le\u0061se" : "2""#, #""lease":1"#, #""wait":"2s""#, #""wait":"2""#, #""wait":null"#,
            #""value":"é\n\ud83d\ude00\u0000""#, #""value":"\ud83d""#, #""value":null"#, #""value":"""#,
            #""value_base64":"AQ==""#, #""Lease":"1""#, "",
        ]
        let objects = members.flatMap { first in ["{\(first)}"] + members.map { "{\(first),\($0)}" } }
        for text in objects + ["", "[]", #"{"lease":"1"}x"#, "\u{FEFF}" + #"{"lease":"1"}"#] {
            let body = Array(text.utf8)
            #expect(
                (try? LockRequest(body: body)) == (try? JSONDocument.decodeRequest(LockRequest.self, from: body)),
                "\(text)")
        }
    }
}

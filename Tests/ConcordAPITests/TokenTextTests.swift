import ConcordAPI
import Testing

@Suite struct TokenTextTests {
    @Test func `SHA-256 matches Python's hashlib around the block boundaries`() {
        let digests = [
            0: "e3b0c44298fc1c149afbf4c8996fb92427ae41e4649b934ca495991b7852b855",
            55: "9f4390f8d30c2dd92ec9f095b65e2b9ae9b0a925a5258e241c9f1e910f734318",
            56: "b35439a4ac6f0948b6d6f9e3c6af0f5f590ce20f1bde7090ef7970686ec6738a",
            64: "ffe054fe7ae0cb6dc65c3af9b61d5209f439851db43d0ba5997337df154668eb",
            137: "b6dc2da678c065ebdce374ebe1842728277203ee1a9a29832f058cf013d5ad85",
        ]
        for (count, digest) in digests {
            #expect(TokenText.secret(of: SHA256.digest(ArraySlice(repeating: 0x61, count: count))) == digest)
        }
    }

    @Test func `a token file may have blank lines and spaces, but nothing else`() {
        let token = TokenText.token(id: "a_b", secret: String(repeating: "0f", count: 32))
        let padding = String(repeating: " ", count: TokenText.fileBytesMax - token.count)
        let good = [token, "\r\n \(token)\r\n\r\n", token + padding].map { Array($0.utf8) }
        #expect(good.allSatisfy { TokenText.token(inFile: $0) == token })
        let bad = [
            "", "concord_", "\(token)\n\(token)", "Bearer \(token)", "\(token)0", "\(token.dropLast())g",
            "\(token) \(padding)",
        ]
        #expect(bad.compactMap { TokenText.token(inFile: Array($0.utf8)) } == [])
    }

    @Test func `a log line keeps a token's id and loses its secret`() {
        let old = TokenText.token(id: "app", secret: String(repeating: "a", count: 64))
        let new = TokenText.token(id: "app", secret: String(repeating: "b", count: 64))
        #expect(TokenText.redacted("/a/\(old)/\(new)x") == "/a/concord_app_REDACTED/concord_app_REDACTEDx")
        #expect(TokenText.redacted(String(old.dropLast())) == old.dropLast())
    }
}

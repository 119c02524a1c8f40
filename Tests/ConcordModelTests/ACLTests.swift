import ConcordBytes
import ConcordModel
import Testing

@Suite struct ACLTests {
    @Test(arguments: [
        (ACLIdentity.Scheme.world, ["anyone"], ["", "someone", "Anyone"]),
        (.digest, ["u:h", ":h", "u:h:", "u:h::"], ["", "u", "u:", ":", "u:h:x", "u::h"]),
        (.ip, ["1.2.3.4", "0.0.0.0/0", "255.255.255.255/32"], ["", "/", "1.2.3", "1.2.3.4.5", "1..3.4", "1.2.3.256"]),
        (.ip, ["10.0.0.1/8"], ["1.2.3.4/", "1.2.3.4/33", "1.2.3.4/-1", "1.2.3.4/8/8", "::1", "a.b.c.d", " 1.2.3.4"]),
        (.x509, ["CN=a"], ["", "a"]),
    ])
    func `an ACL takes only ids that are valid in their scheme`(
        scheme: ACLIdentity.Scheme, valid: [String], invalid: [String]
    ) {
        #expect((valid + invalid).filter { identity(scheme, $0).isValid } == valid)
        #expect(
            (valid + invalid).filter { ACL([.init(.all, .anyone), .init(.all, identity(scheme, $0))]) != nil } == valid)
    }

    @Test(arguments: [
        ("10.1.2.3", ["10.1.2.3"], ["10.1.2.2", "11.1.2.3"]), ("10.1.2.3/32", ["10.1.2.3"], ["10.1.2.2"]),
        ("10.1.2.3/31", ["10.1.2.2", "10.1.2.3"], ["10.1.2.1", "10.1.2.4"]),
        ("10.16.9.9/12", ["10.16.0.0", "10.31.255.255"], ["10.15.255.255", "10.32.0.0"]),
        ("128.0.0.0/1", ["255.0.0.1"], ["127.255.255.255"]), ("9.9.9.9/0", ["0.0.0.0", "255.1.1.1"], ["::1", ""]),
    ])
    func `an ip entry matches the addresses with its prefix`(id: String, inside: [String], outside: [String]) throws {
        let acl = try #require(ACL([.init(.read, identity(.ip, id))]))
        #expect((inside + outside).filter { acl.grants(anyOf: .read, to: [identity(.ip, $0)]) } == inside)
        #expect(!acl.grants(anyOf: .read, to: [identity(.digest, inside[0])]))
    }

    @Test func `an entry grants only its own permissions to its own identity`() throws {
        let (alice, bob) = (identity(.digest, "alice:h"), identity(.digest, "bob:h"))
        let acl = try #require(ACL([.init(.read, .anyone), .init(.write, alice), .init([.create, .admin], bob)]))
        let granted = [[], [alice], [bob], [alice, bob], [identity(.digest, "alice:x")]].map { identities in
            ([1, 2, 4, 8, 16] as [UInt32]).filter { acl.grants(anyOf: .init(rawValue: $0), to: identities) }
        }
        #expect(granted == [[1], [1, 2], [1, 4, 16], [1, 2, 4, 16], [1]])
        #expect(acl.grants(anyOf: [.read, .admin], to: []) && !acl.grants(anyOf: [.write, .delete], to: [bob]))
    }

    @Test func `the open ACL takes no space, and an empty one is invalid`() {
        #expect(ACL([.init(.all, .anyone)]) == .open && ACL.open.bytes.isEmpty && ACL([]) == nil)
        #expect(ACL.open.entries == [.init(.all, .anyone)] && ACL.open.grants(anyOf: .admin, to: []))
    }

    @Test func `entries keep their order and unknown permissions`() throws {
        let entries = [31, 0, 63, UInt32.max].map { ACL.Entry(.init(rawValue: $0), .anyone) }
        #expect(try decoded(try #require(ACL(entries))).entries == entries)
    }

    @Test func `the largest ACL round-trips and one more byte is refused`() throws {
        // An entry takes 9 bytes besides its id.
        let id = String(repeating: "a", count: ZNodeLimits.aclBytesMax - 9)
        let largest = try #require(ACL([.init(.all, identity(.sasl, id))]))
        #expect(try decoded(largest) == largest && largest.bytes.count == ZNodeLimits.aclBytesMax)
        #expect(ACL([.init(.all, identity(.sasl, id + "a"))]) == nil)
    }

    @Test func `schemes are found by their exact names`() {
        let names = ["world", "digest", "ip", "x509", "sasl", "auth", "super", "IP", ""]
        #expect(names.compactMap { ACLIdentity.Scheme(name: Array($0.utf8)) } == ACLIdentity.Scheme.allCases)
    }

    private func identity(_ scheme: ACLIdentity.Scheme, _ id: String) -> ACLIdentity {
        ACLIdentity(scheme, Array(id.utf8))
    }

    private func decoded(_ acl: ACL) throws(ByteError) -> ACL {
        var writer = ByteWriter()
        writer.writeBytes(acl.bytes)
        var reader = ByteReader(writer.bytes)
        return try ACL(decoding: &reader)
    }
}

import ConcordAPI
import ConcordText
import Testing

@Suite struct ProbeAllowListTests {
    /// Returns the `ADDRESS PORT` pairs whose verdict does not contain `expected`. An empty one stands for no refusal.
    private func misjudged(_ list: ProbeAllowList, _ targets: String, as expected: String) -> [Substring] {
        targets.split(separator: ",").filter { target in
            let words = target.split(separator: " ")
            guard let bytes = AddressLiteral.addressBytes(String(words[0])) else { return true }
            let refusal = list.refusal(of: bytes, port: words.count > 1 ? UInt16(words[1]) ?? 0 : 80)
            guard let refusal else { return !expected.isEmpty }
            return expected.isEmpty || !refusal.contains(expected) || !refusal.contains("--probe-allow")
        }
    }

    @Test(arguments: [
        ("", "10.0.0.1,fd00::1", "outside"),
        (
            "10.0.0.0/8", "10.0.0.0 1,10.255.255.255 65535,::ffff:10.1.2.3,::10.1.2.3,64:ff9b::a01:203,2002:a01:203::9",
            ""
        ),
        ("10.0.0.0/8", "9.255.255.255,11.0.0.0,10.0.0.1 0,::ffff:11.0.0.1,a00::1", "outside"),
        (" 10.0.0.7:80+8000-8009 , fd00:1::/64:443", "10.0.0.7,10.0.0.7 8000,10.0.0.7 8009,fd00:1::5 443", ""),
        (
            "10.0.0.7:80+8000-8009,fd00:1::/64:443", "10.0.0.7 81,10.0.0.7 8010,10.0.0.8,fd00:1::5,fd00:2:: 443",
            "outside"
        ),
        ("::/0", "10.0.0.1,::ffff:10.0.0.1,::10.0.0.1,::ffff:0:a00:1,64:ff9b::10.0.0.1,2002:a00:1::", "outside"),
        ("0.0.0.0/0", "fd00::1", "outside"),
        ("0.0.0.0/0,::/0,126.0.0.0/7", "127.0.0.1,127.9.9.9,::1,::ffff:127.0.0.1", "loopback"),
        ("127.0.0.0/8,[::1]:80", "127.0.0.1,127.9.9.9,::1,::ffff:7f00:1", ""),
        ("127.0.0.0/8,::1", "::127.0.0.1,64:ff9b::127.0.0.1,2002:7f00:1::1", "never"),
        (
            "0.0.0.0/0,::/0", "0.0.0.0,0.1.2.3,::,::ffff:0.0.0.0,224.0.0.1,ff02::1,255.255.255.255,fe80::1,febf::1",
            "never"
        ),
        (
            "0.0.0.0/0,::/0", "169.254.169.254,::ffff:a9fe:a9fe,64:ff9b::a9fe:a9fe,2002:a9fe:a9fe::,::a9fe:a9fe",
            "link-local"
        ),
        ("0.0.0.0/0,::/0", "100.100.100.200,168.63.129.16,192.0.0.192,fd00:ec2::254,fd20:ce::254", "metadata"),
        ("0.0.0.0/0,::/0", "2001:0:1::1,64:ff9b:1::a9fe:a9fe", "tunnelled"),
        ("0.0.0.0/0,::/0", "100.100.100.201,169.253.255.255,240.0.0.1,2001:db8::1,1:2:3:4:5:6:7:8,1::", ""),
    ])
    func `an address is allowed only by an entry that covers it`(list: String, targets: String, verdict: String) throws
    {
        #expect(misjudged(try ProbeAllowList(parsing: list), targets, as: verdict) == [])
    }

    @Test func `a member's port is refused in every form of its address`() throws {
        var list = try ProbeAllowList(parsing: "10.0.0.0/8")
        list.reserve([10, 0, 0, 1], port: 7400)
        #expect(misjudged(list, "10.0.0.1 7400,::ffff:10.0.0.1 7400,64:ff9b::10.0.0.1 7400", as: "member") == [])
        #expect(misjudged(list, "10.0.0.1 7402,10.0.0.2 7400", as: "") == [])
    }

    @Test(arguments: [
        ("db.example", "not an IP"), ("10.0.0.0/8,", "not an IP"), ("127.1", "not an IP"),
        ("fe80::1%eth0", "not an IP"),
        ("10.0.0.0/8:80,443", "+ joins ports"), ("10.0.0.0/33", "0 to 32"), ("::/129", "0 to 128"), ("::/", "0 to 128"),
        ("10.0.0.7/8", "beyond its prefix"), ("10.0.0.1:", "ports"), ("10.0.0.1:0", "ports"), ("[::1]:65536", "ports"),
        ("10.0.0.1:9-8", "ports"), ("10.0.0.1:1-2-3", "ports"), ("169.254.0.0/16", "never"), ("2002::/16", "IPv4"),
        ("::1/128:1" + String(repeating: "+1", count: ProbeAllowList.rulesMax), "limit"),
    ])
    func `a malformed or useless entry is refused with its reason`(text: String, reason: String) {
        let error = #expect(throws: ProbeAllowList.ParseError.self) { try ProbeAllowList(parsing: text) }
        #expect(error?.description.contains(reason) == true)
    }
}

import Testing

/// Bytes and text reach their place unchanged, and messages name their cause in the user's words.
@Suite(.serialized) struct PlainWordsTests {
    let scripts: ShellCluster

    init() throws { scripts = try ShellCluster() }

    /// Runs a script in which `$A` is a member's URL.
    private func output(_ script: String) throws -> String {
        try scripts.run("A=${CONCORD_ENDPOINTS%%,*}; exec 2>&1\n" + script).output
    }

    @Test func `values, commands and their variables keep their bytes, and a name must be UTF-8`() throws {
        let output = try output(
            #"""
            word=$(printf 'caf\351'); hex() { od -An -tx1 | tr -d ' '; }
            concord put /k "$word" >/dev/null; concord get /k | hex
            V=$word concord lock /l -- sh -c 'printf %s "$1$V"' - "$word" | hex
            concord put "/$word" v 2>&1 | grep -c 'is not UTF-8'
            concordd serve --data "$word" 2>&1 | grep -c 'is not UTF-8'
            """#)
        #expect(output == "636166e9\n636166e9636166e9\n1\n1\n")
    }

    @Test func `a value cannot control the terminal, and q ends top`() throws {
        let output = try output(
            #"""
            concord put /k "$(printf 'a\033[2Jb\r\n\tc')" >/dev/null
            script -qc 'concord get /k' /dev/null | tr -d '\r'
            { sleep 1; printf q; sleep 1; } | script -qec 'concord top -i 1h; echo ended $?' /dev/null |
                grep -ao 'MEMORY\|ended 0' | uniq
            """#)
        #expect(output == "a\u{FFFD}[2Jb\n\tc\nMEMORY\nended 0\n")
    }

    @Test func `a transaction may be saved as UTF-16, and its faults name their member and line`() throws {
        let output = try output(
            #"""
            printf '{"then":[\r\n{"op":"put","path":"/t","value":"é"}]}' | iconv -f UTF-8 -t UTF-16 >t.json
            concord txn @t.json >/dev/null; concord get /t; echo
            printf '{"then":[\r\n{"op":"put","path":"/t",\r\n"value":5}]}' | concord txn -
            curl -s $A/v1/leases -d '{"ttl":10}'
            concord import t.json /x; concord set /a b; concord del /a
            """#)
        #expect(output.hasPrefix("é\n"))
        let parts = [
            "quotation marks for 'value' at byte 45, in line 3", #"a string with a unit, such as \"10s\""#,
            "t.json is not a directory", "did you mean 'put'?", "did you mean 'rm'?",
        ]
        for part in parts { #expect(output.contains(part), "\(output)") }
    }

    @Test func `a lease lists its instances, and exports carry weights and escape what YAML forbids`() throws {
        let output = try output(
            #"""
            lease=$(curl -s $A/v1/leases -d '{"ttl":"1d"}' | sed 's/.*"lease":"\([0-9a-f]*\)".*/\1/')
            for service in web a%E2%80%A8b; do
                curl -so /dev/null -XPUT $A/v1/services/$service/one \
                    -d '{"lease":"'$lease'","address":"10.0.0.1","port":80,"weight":3}'
            done
            concord lease show $lease
            curl -s "$A/v1/services?format=traefik" "$A/v1/services?format=prometheus"
            """#)
        let parts = [
            "instance one of the service web", #""a\u2028b":{"loadBalancer""#, #":80","weight":3}"#,
            #""__meta_concord_weight":"3""#,
        ]
        for part in parts { #expect(output.contains(part), "\(output)") }
    }

    @Test func `a raised value limit holds for every kind of write`() throws {
        let output = try output(
            #"""
            head -c 2097152 /dev/zero >large
            status() { curl -so /dev/null -w '%{http_code} ' --data-binary @large "$@"; }
            status -XPUT $A/v1/kv/large
            curl -so /dev/null -XPUT $A/v1/cluster/settings -d '{"settings":{"value_bytes_max":4194304}}'
            status -XPUT $A/v1/kv/large; status "$A/v1/kv/large?sequential=s"; status $A/v1/topics/t
            """#)
        #expect(output == "413 201 201 200 ")
    }

    @Test func `a HEAD that the parser refuses gets no body`() throws {
        let output = try output(
            #"""
            for method in HEAD GET; do for header in 'a b' 'Content-Length: x'; do
                bash -c 'exec 3<>/dev/tcp/127.0.0.1/$1; printf "$2" >&3; cat <&3' - ${A##*:} \
                    "$method /v1/status HTTP/1.1\r\nHost: localhost\r\n$header\r\n\r\n" | grep -c detail
            done; done
            """#)
        #expect(output == "0\n0\n1\n1\n")
    }
}

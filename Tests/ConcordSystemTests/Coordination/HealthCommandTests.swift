import Testing

/// Tests the health checks of `concord service`.
@Suite(.serialized, .timeLimit(.minutes(3))) struct HealthCommandTests {
    @Test func `register reports its checks, kills a command's processes at the timeout, and drains`() throws {
        let scripts = try ShellCluster()
        let run = try scripts.run(
            #"""
            shows() { until concord service list web --all | grep -q "$1"; do sleep 0.05; done; }
            echo 'printf "disk, \033full\nmore\n"; exit 1' >check
            concord service register web --port \#(scripts.cluster.slots[0].clientPort) --id a --meta k=1,2 --drain 1h \
                --check-http /readyz --check-command '. ./check' --check-interval 1s \
                --check-fall 1 --check-rise 1 2>changes & register=$!
            shows ' no .* failing .*  command: disk, [^[:cntrl:]]*full$'
            concord service list web 2>&1 >/dev/null
            echo true >check
            shows ' yes .* passing '
            concord service list web --json | grep -o '"k":"1,2"'
            concord service remove web a 2>&1 | grep -o 'belongs to a running process'
            echo 'setsid sleep 100 & echo $! >>children; wait' >check
            shows 'command: timed out after 2s'
            kill -0 $(head -n 1 children) 2>/dev/null || echo killed
            kill $register
            shows ' draining '
            kill $register
            wait $register
            echo $? $(concord service list web --all | wc -l) $(grep -c 'check command is' changes)
            """#)
        #expect(
            run.output == """
                concord service list: web: 1 unhealthy; --all shows more
                "k":"1,2"
                belongs to a running process
                killed
                0 1 3

                """)
    }

    @Test func `an instance is added, drained and removed, and an invalid one is refused`() throws {
        let scripts = try ShellCluster()
        let run = try scripts.run(
            """
            add() { concord service add db --address 127.0.0.1 --port 5432 --id a "$@"; }
            add --check-tcp 5432 2>&1 | grep -o -m 1 -e --probe-allow | head -n 1
            for flag in '--check-interval 10ms' '--meta k' '--check-command true' '--check-tcp db' \\
                '--check-interval 1s' '--check-http health'; do
                add $flag 2>/dev/null || echo $?
            done
            add; concord service drain db a; concord service list db 2>&1 >/dev/null
            concord service drain db a --undo; concord service list --all | tail -n 1 | tr -s ' '
            concord service remove db a; concord service remove db a 2>/dev/null || echo $?
            """)
        #expect(
            run.output.split(separator: "\n") == [
                "--probe-allow", "2", "2", "2", "2", "2", "2", "added a to db", "a of db: draining",
                "concord service list: db: 1 draining; --all shows more", "a of db: undrained",
                "db a 127.0.0.1:5432 yes - none", "a of db: removed", "1",
            ])
    }
}

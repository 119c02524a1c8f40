import Testing

/// Runs `concord lock --once-per` and `concord schedules` as real processes.
@Suite(.serialized) struct ScheduleCommandTests {
    let scripts: ShellCluster

    init() throws {
        scripts = try ShellCluster()
    }

    /// Defines `once`, whose daily period began about twelve hours ago, so that no test meets its end.
    private func run(_ script: String) throws -> [Substring] {
        let setUp = """
            offset=$((($(date +%s) + 43200) % 86400))
            once() { concord lock --once-per 1d --offset "${offset}s" "$@"; }

            """
        return try scripts.run(setUp + script).output.split(separator: "\n")
    }

    @Test func `one of five machines runs the job, and the others are skipped silently`() throws {
        let lines = try run(
            """
            for n in 1 2 3 4 5; do (once /job -- sh -c 'echo "$CONCORD_PERIOD" >>ran' 2>>errors; echo $? >>codes) & done
            wait
            sort codes | paste -sd' '
            once --skip-code 0 /job -- echo again 2>>errors; echo $?
            echo $(($(date -d "$(cat ran)" +%s) % 86400 - offset)) $(wc -c <errors)
            concord schedules show /job | grep -c "$(uname -n) .*s  succeeded$"
            """)
        #expect(lines == ["0 124 124 124 124", "0", "0 0", "1"])
    }

    @Test func `with --retry, each way to fail is recorded and tried again`() throws {
        let lines = try run(
            """
            once /job -- sh -c 'exit 3'; echo $?
            once /job -- true; echo $?
            once --retry /job -- no-such-program; echo $?
            once --retry --max-time 200ms /job -- sh -c 'trap "exit 0" TERM; sleep 9 & wait'; echo $?
            once --retry /job -- concord locks release /job >/dev/null; echo $?
            once --retry /job -- true; echo $?
            once --retry /job -- true; echo $?
            concord schedules show /job | sed -nE 's/.*  ([a-z]+( \\([0-9]+\\))?)$/\\1/p' | paste -sd,
            """)
        #expect(lines.dropLast() == ["3", "124", "127", "123", "125", "0", "124"])
        #expect(lines.last == "succeeded,lost,failed (123),failed (127),failed (3)")
    }

    @Test func `a missed period shows in the list and the metrics until the schedule is forgotten`() throws {
        let lines = try run(
            """
            concord lock --once-per 1s /jobs/a -- true
            missed() { curl -s "$CONCORD_ENDPOINTS/metrics" | grep -c '^concord_schedule_missed_periods{lock="/jobs/a"} [1-9]'; }
            until missed >/dev/null; do sleep 0.1; done
            concord schedules list /jobs | grep -cE '^/jobs/a +1s +[1-9] '
            concord schedules forget /jobs/a; missed
            concord schedules show /jobs/a; echo $?
            """)
        #expect(lines == ["1", "0", "1"])
    }

    @Test func `flags that do not fit together run nothing`() throws {
        let lines = try run(
            """
            for flags in '--once-per 1d --hold 5s' --retry '--offset 1h' '--once-per 1h --offset=-1h' '--once-per 32d' \\
                '--once-per 500ms' '--once-per 1' '--once-per month --offset 28d'; do
                concord lock $flags /job -- echo ran; echo $?
            done
            """)
        #expect(lines == Array(repeating: "125", count: 8))
    }

    @Test func `a start is refused if the caller's clock is far from the leader's, or the request is malformed`() throws
    {
        let cluster = try CoordinationCluster()
        let lease = try cluster.lease()
        func start(_ members: String, path: String = "job") throws -> Answer {
            try cluster.request("POST", "/v1/schedules/\(path)", #"{"lease":"\#(lease)",\#(members)}"#)
        }
        for (time, words) in [(0, "s ahead of the caller's"), (1 << 48, "s behind the caller's")] {
            let refusal = try start(#""period":"1d","time_ms":\#(time)"#)
            #expect(refusal.code == "conflict" && refusal.text("detail").contains(words))
        }
        for members in [
            #""period":"""#, #""period":"-1d""#, #""period":"1d","time_ms":-1"#, #""period":"1d","offset":"-""#,
        ] {
            #expect(try start(members).code == "invalid_request")
        }
        #expect(try start(#""period":"1d""#, path: String(repeating: "x", count: 256)).code == "invalid_path")
        #expect(try start(#""period":"month","offset":"-2h""#).status == 201)
    }
}

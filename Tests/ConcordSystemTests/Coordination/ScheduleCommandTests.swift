import Testing

/// Runs `concord lock` with `--cron` or `--once-per`, and `concord schedules` as real processes.
@Suite(.serialized) struct ScheduleCommandTests {
    let scripts: ShellCluster

    init() throws {
        scripts = try ShellCluster()
    }

    /// Defines `once` and `daily`, whose latest times were about twelve hours ago, so that no test meets the next.
    private func run(_ script: String) throws -> [Substring] {
        let setUp = """
            offset=$((($(date +%s) + 43200) % 86400))
            once() { concord lock --once-per 1d --offset "${offset}s" "$@"; }
            hour=$(((offset + 19800) / 3600 % 24))
            daily() { concord lock --cron "0 $hour * * *" --zone Asia/Kolkata --late 20h "$@"; }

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

    @Test func `a job by calendar runs once, knows its occurrence, and can be tried outside its schedule`() throws {
        let lines = try run(
            """
            daily --unscheduled /job -- sh -c 'test -n "$CONCORD_PERIOD" -a "$CONCORD_LOCK" = /job'; echo $?
            concord schedules show /job; echo $?
            for n in 1 2 3; do (daily /job -- sh -c 'echo $CONCORD_OCCURRENCE $CONCORD_PERIOD >>ran' 2>>errors; echo $? >>codes) & done
            wait
            sort codes | paste -sd' '
            read -r name time <ran
            test "$(TZ=Asia/Kolkata date -d "$time" +%FT%R)" = "$name"; echo $? $(wc -c <errors)
            daily --for "$name" /job -- echo again 2>errors; echo $? $(grep -c 'has started before' errors)
            concord schedules show /job | grep -cE "in Asia/Kolkata, up to 20h late; state: ok|^next: .*:00:00.05:30|^$name .*succeeded"
            concord lock --cron "0 $hour * * *" --zone Asia/Kolkata /other -- echo late; echo $?
            concord schedules list /other | grep -cE "in Asia/Kolkata +0 +- "
            """)
        #expect(lines == ["0", "1", "0 124 124", "0 0", "125 1", "3", "124", "1"])
    }

    @Test(arguments: ["once", "daily"])
    func `a command that exits with 0 after SIGTERM is tried again`(lock: String) throws {
        let lines = try run(
            """
            \(lock) --retry /job -- sh -c 'trap "exit 0" TERM; concord locks show /job --json >holder; touch ready; sleep 60 & wait' &
            until test -e ready; do sleep 0.1; done
            kill "$(grep -oE '"pid": ?[0-9]+' holder | grep -oE '[0-9]+')"; wait $!; echo $?
            \(lock) --retry /job -- echo again
            """)
        #expect(lines == ["143", "again"])
    }

    @Test func `with --repeat, concord outlasts a failed run, and ends with a signal`() throws {
        let lines = try run(
            """
            concord lock --cron "0 $hour * * *" --zone Asia/Kolkata --late 20h --retry --repeat /job -- sh -c 'echo ran; exit 3' 2>errors &
            until grep -q 'the next run of /job is at' errors; do sleep 0.1; done
            kill $!; wait $!; echo $? $(grep -c 'has failed with code 3' errors)
            """)
        #expect(lines == ["ran", "143 1"])
    }

    @Test func `two lines on one lock are reported even without a terminal`() throws {
        let lines = try run(
            """
            daily /job -- true; once /job -- true 2>errors; wc -l <errors
            daily /job -- true 2>&1 | grep -c 'two schedules'
            concord doctor | grep -c schedule_conflict
            """)
        #expect(lines == ["0", "1", "1"])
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
                '--once-per 500ms' '--once-per 1' '--once-per month --offset 28d' '--cron @daily --once-per 1d' \\
                '--zone UTC' '--once-per 1d --repeat' '--for 2030-01-01' '--cron @daily --repeat --unscheduled' \\
                '--cron @daily --hold 5s' '--cron @daily --late 1s' '--cron @reboot' '--cron @daily --zone Mars'; do
                concord lock $flags /job -- echo ran; echo $?
            done
            """)
        #expect(lines == Array(repeating: "125", count: 17))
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

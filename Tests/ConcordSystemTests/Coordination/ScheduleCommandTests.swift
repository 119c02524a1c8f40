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

    @Test func `with --repeat, concord retries a failed run, and ends with a signal`() throws {
        let lines = try run(
            """
            concord lock --cron "0 $hour * * *" --zone Asia/Kolkata --late 20h --retry --repeat /job -- sh -c 'echo ran; test -e again || { touch again; exit 3; }' 2>errors &
            until grep -q 'the next run of /job is at' errors; do sleep 0.1; done
            kill $!; wait $!; echo $? $(grep -c 'has failed with code 3' errors)
            """)
        #expect(lines == ["ran", "ran", "143 1"])
    }

    @Test func `with --once-per and --repeat, the command runs in one period after another`() throws {
        let lines = try run(
            """
            touch periods
            concord lock --once-per 1s --repeat /job -- sh -c 'echo $CONCORD_PERIOD >>periods' 2>errors &
            until test $(wc -l <periods) -ge 3; do sleep 0.1; done
            kill $!; wait; head -3 periods | sort -u | wc -l
            """)
        #expect(lines == ["3"])
    }

    @Test func `with --repeat, a command that cannot be executed is refused before its time`() throws {
        let lines = try run(
            """
            touch plain; mkdir folder
            for command in ./absent absent ./plain ./folder; do
                concord lock --cron "0 $hour * * *" --zone Asia/Kolkata --repeat /job -- "$command" 2>>errors; echo $?
            done | paste -sd' '
            grep -cE 'absent: No such file|(plain|folder): Permission denied' errors
            """)
        #expect(lines == ["127 127 126 126", "4"])
    }

    @Test(arguments: ["", "--repeat"])
    func `a call says once why it waits for the cluster, and runs when that is back`(flag: String) throws {
        scripts.cluster.kill(0)
        let call = try scripts.start(
            """
            concord lock --cron @yearly --late 366d --timeout 1s \(flag) /job -- touch ran 2>errors &
            until test -s errors; do sleep 0.1; done
            sleep 3; touch told
            until test -e ran; do sleep 0.1; done
            kill $!; wait
            grep -c waiting errors; grep -ci "waiting for the cluster: .*$CONCORD_ENDPOINTS.*refused" errors
            """)
        try eventually("several requests have failed") { scripts.hasFile("told") }
        try scripts.cluster.start(0)
        #expect(call.exitCode() == 0)
        #expect(try call.output() == "1\n1\n")
    }

    /// An attempt has a third of the timeout, and the first one also loads the system's authorities.
    @Test func `a call that fails on TLS names the cause while it waits`() throws {
        let lines = try run(
            """
            concord lock -e "https${CONCORD_ENDPOINTS#http}" --timeout 6s --cron @daily /job -- true 2>errors &
            until test -s errors; do sleep 0.1; done
            kill $!; wait $!; echo $? $(grep -c 'waiting for the cluster: .*SSL routines' errors)
            """)
        #expect(lines == ["143 1"])
    }

    @Test func `without a terminal, being too late is reported in its first minute and at the machine's own time`()
        throws
    {
        let lines = try run(
            """
            # Gives the machine a zone in which it is now $1 minutes past the job's hour.
            call() {
                shift=$(((hour * 3600 + $1 * 60 + 86400 - $(date +%s) % 86400) % 86400))
                TZ=$(date -ud "@$shift" +LOC-%T) concord lock --cron "0 $hour * * *" --zone Asia/Kolkata --late "$2" \\
                    /job -- echo ran 2>errors
                echo $? $(grep -c 'skipped: it is too late' errors)
            }
            age=$((($(date +%s) + 19800 - hour * 3600) % 86400))
            call 5 1h; call 1 1h; call 0 1h; call 5 "$((age - 2))s"; call 5 "$((age - 62))s"
            """)
        #expect(lines == ["124 0", "124 0", "124 1", "124 1", "124 0"])
    }

    @Test func `an unscheduled run checks its calendar, and is named like a real one`() throws {
        let lines = try run(
            """
            try() { concord lock --unscheduled --cron "$1" --zone "$2" /job -- printenv CONCORD_OCCURRENCE CONCORD_PERIOD; }
            named() { { read -r name; read -r time; } <ran; test "$(TZ=$1 date -d "$time" +%FT%R)" = "$name"; }
            try junk UTC; echo $?
            try @daily Tokyo 2>errors; echo $? $(grep -c 'did you mean Asia/Tokyo' errors)
            try @daily asia/tokyo >ran; named Asia/Tokyo; echo $?
            (export TZDIR=absent; try @daily Asia/Tokyo >ran 2>errors); named UTC; echo $? $(grep -c 'not checked' errors)
            """)
        #expect(lines == ["125", "125 1", "0", "0 1"])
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

    @Test func `a call that moves a job names the run that it passes over, and --for makes it up`() throws {
        let lines = try run(
            """
            daily /job -- true
            moved() { concord lock --cron "0 $(((hour + 2) % 24)) * * *" --zone Asia/Kolkata "$@" /job -- echo ran; }
            moved 2>errors; echo $? $(wc -l <errors)
            name=$(sed -n 's/.*passes over .* --for //p' errors)
            concord schedules show /job | grep -c "^passed over .*: $name;"
            moved 2>&1 | wc -l
            moved --for "$name"; moved --late 20h; echo $?
            """)
        #expect(lines == ["124 1", "1", "0", "ran", "124"])
    }

    @Test func `in a full state, a call with nothing due is skipped, and --repeat waits for room`() throws {
        let lines = try run(
            """
            daily /job -- true
            for n in 1 2 3; do head -c 600000 /dev/zero | curl -sf -XPUT --data-binary @- "$CONCORD_ENDPOINTS/v1/kv/big$n" >/dev/null; done
            limit() { curl -sf -XPUT -d "{\\"settings\\":{\\"state_bytes_max\\":$1}}" "$CONCORD_ENDPOINTS/v1/cluster/settings" >/dev/null; }
            limit 1048576
            daily --skip-code 0 /job -- echo again; echo $?
            concord lock --cron "0 $hour * * *" --zone Asia/Kolkata /new -- echo late; echo $?
            daily /due -- echo due; echo $?
            concord lock --cron "0 $hour * * *" --zone Asia/Kolkata --late 20h --repeat /due -- touch ran 2>errors &
            until test -s errors; do sleep 0.1; done
            limit 16777216
            until test -e ran || ! kill -0 $!; do sleep 0.1; done
            kill $!; wait; ls ran
            """)
        #expect(lines == ["0", "124", "125", "ran"])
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
                '--zone UTC' --repeat '--for 2030-01-01' '--cron @daily --repeat --unscheduled' \\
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

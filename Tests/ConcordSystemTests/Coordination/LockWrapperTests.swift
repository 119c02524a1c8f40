import ConcordLinux
import Testing

/// Tests `concord lock` where command wrappers commonly fail: in terminals, in containers and during outages.
@Suite(.serialized) struct LockWrapperTests {
    let scripts: ShellCluster

    init() throws {
        scripts = try ShellCluster()
    }

    @Test func `with --hold, the lock stays held even if the command exits immediately`() throws {
        let run = try scripts.run(
            """
            concord lock --wait 0s --hold 10m /reboots -- true; echo $?
            concord lock --wait 0s --hold 10m /reboots -- true; echo $?
            concord help lock | tr -s ' \\n' ' ' | grep -c -- '--hold 10m /reboots -- systemctl reboot'
            concord help lock | tr -s ' \\n' ' ' | grep -c 'minutes for long jobs'
            """)
        #expect(run.output == "0\n124\n1\n1\n")
    }

    @Test func `time spent waiting for the lock does not count towards --hold`() throws {
        let holder = try scripts.start(
            "exec concord lock /reboots -- sh -c 'touch held; while [ ! -e free ]; do sleep 0.05; done'")
        try eventually("the lock is held") { scripts.hasFile("held") }
        let waiter = try scripts.start("exec concord lock --ttl 5s --hold 5s /reboots -- true")
        try eventually("it waits") { try scripts.run("concord lease list | grep -c 5s").output == "1\n" }
        // Let part of the waiter's TTL elapse.
        let waiting = SystemClock.monotonicMilliseconds()
        try eventually("a second has passed") { SystemClock.monotonicMilliseconds() > waiting + 1000 }
        let freed = SystemClock.monotonicMilliseconds()
        #expect(try scripts.run("touch free").code == 0)
        #expect(holder.exitCode() == 0 && waiter.exitCode() == 0)
        #expect(try scripts.run("concord lock /reboots -- true").code == 0)
        #expect(SystemClock.monotonicMilliseconds() - freed >= 5000)
    }

    @Test func `concord lock prints nothing if the lock is uncontended`() throws {
        let run = try scripts.run("concord lock /x -- echo foo 2>&1")
        #expect(run.output == "foo\n")
    }

    @Test(arguments: [("INT", 130), ("HUP", 129)])
    func `SIGINT and SIGHUP make a waiter exit immediately`(signal: String, code: Int32) throws {
        let holder = try scripts.start("exec concord lock --ttl 1m /x -- sh -c 'touch held; exec sleep 100'")
        try eventually("the lock is held") { scripts.hasFile("held") }
        let waiter = try scripts.start("exec concord lock --ttl 1m /x -- touch granted")
        let leases = "concord lease list | grep -c 1m"
        try eventually("it waits") { try scripts.run(leases).output == "2\n" }
        #expect(try scripts.run("kill -\(signal) \(waiter.process.identifier)").code == 0)
        #expect(waiter.exitCode() == code)
        #expect(try scripts.run(leases).output == "1\n")
        holder.process.send(.terminate)
        #expect(holder.exitCode() == 143)
        #expect(!scripts.hasFile("granted"))
    }

    // MARK: Terminals

    @Test func `the command can read from the terminal`() throws {
        let terminal = try atTerminal(
            "concord lock /db -- sh -c 'touch ready; read line; echo \"$line\" >typed; exit 5'; echo $? >ended")
        try eventually("it asks") { scripts.hasFile("ready") }
        try type("select 1;\\n")
        #expect(terminal.exitCode() == 0)
        #expect(try scripts.text("typed") == "select 1;\n")
        #expect(try scripts.text("ended") == "5\n")
    }

    @Test func `the calling script gets the terminal back`() throws {
        let terminal = try atTerminal("concord lock /db -- true; touch ready; read line; echo \"$line\" >typed")
        try eventually("it asks") { scripts.hasFile("ready") }
        try type("next\\n")
        #expect(terminal.exitCode() == 0)
        #expect(try scripts.text("typed") == "next\n")
    }

    @Test func `Ctrl-C reaches the command once, and the lock is held until it exits`() throws {
        let terminal = try atTerminal(
            """
            concord lock /tf -- sh -c 'trap "echo INT >>signals" INT; touch ready
            while [ ! -e end ]; do sleep 0.1; done; exit 7'
            echo $? >ended
            """)
        try eventually("the command runs") { scripts.hasFile("ready") }
        try type("\\003")
        try eventually("the signal arrives") { try scripts.text("signals") == "INT\n" }
        #expect(try scripts.run("concord lock --wait 0s /tf -- true; echo $?; touch end").output == "124\n")
        #expect(terminal.exitCode() == 0)
        #expect(try scripts.text("signals") == "INT\n")
        #expect(try scripts.text("ended") == "7\n")
        #expect(try scripts.run("concord lock --wait 0s /tf -- true").code == 0)
    }

    @Test(arguments: [true, false])
    func `a command that catches Ctrl-C or SIGHUP and exits leaves no job behind`(isTyped: Bool) throws {
        let script = """
            concord lock /tf -- sh -c 'trap "exit 1" INT HUP; echo $PPID >parent
            nohup sleep 100 >/dev/null 2>&1 & echo $! >job; sleep 1; touch ready; wait'
            echo $? >ended
            """
        let holder = isTyped ? try atTerminal(script) : try scripts.start(script)
        try eventually("the command runs") { scripts.hasFile("ready") }
        if isTyped {
            try type("\\003")
        } else {
            #expect(try scripts.run("kill -HUP $(cut -d' ' -f4 /proc/$(cat parent)/stat)").code == 0)
        }
        #expect(holder.exitCode() == 0)
        #expect(try scripts.text("ended") == "1\n")
        #expect(try !scripts.isRunning("job"))
    }

    @Test func `a signal to the command's parent reaches concord, also from a subshell`() throws {
        #expect(try scripts.run("concord lock /x -- sh -c '(kill $PPID); sleep 15'").code == 143)
    }

    @Test func `an elected command that has finished does not run again because its lock was released`() throws {
        let run = try scripts.run(
            "concord elect --ttl 1h /e -- sh -c 'echo ran; concord locks release /e >/dev/null'")
        #expect(run.code == 125 && run.output == "ran\n")
    }

    @Test func `Ctrl-Z returns the terminal to the shell, and fg resumes the command`() throws {
        // The command starts no other, because a shell does not stop while its child is stopped between vfork and exec.
        let terminal = try atTerminal(
            """
            set -m
            mkfifo end
            concord lock --ttl 5m /db -- sh -c 'exec 3<>end; : >ready; read line <&3; exit 4'
            echo $? >stopped
            fg
            echo $? >ended
            """)
        try eventually("the command runs") { scripts.hasFile("ready") }
        try type("\\032")
        try eventually("the shell goes on") { try scripts.text("stopped") == "148\n" }
        #expect(try scripts.run("echo >end").code == 0)
        #expect(terminal.exitCode() == 0)
        #expect(try scripts.text("ended") == "4\n")
    }

    /// Runs a script in a pseudo-terminal.
    private func atTerminal(_ script: String) throws -> CommandScript {
        try scripts.start(
            """
            mkfifo keys
            cat >at-terminal <<'END'
            \(script)
            END
            SHELL=/bin/sh exec script -qefc 'sh at-terminal' /dev/null <>keys
            """)
    }

    /// - Parameter keys: the keystrokes, with `printf` escapes.
    private func type(_ keys: String) throws {
        #expect(try scripts.run("printf '\(keys)' >keys").code == 0)
    }

    // MARK: PID 1

    @Test func `concord lock reaps orphans when running as PID 1`() throws {
        let run = try scripts.run(
            """
            \(container) concord lock /x -- sh -c '
            (sleep 0.2 & echo $! >orphan)
            while [ -e /proc/$(cat orphan) ]; do sleep 0.1; done; exit 5'
            """)
        #expect(run.code == 5)
    }

    @Test func `concord lock forwards SIGTERM when running as PID 1`() throws {
        let run = try scripts.run(
            """
            \(container) concord lock /x -- sh -c '
            trap "exit 7" TERM; kill -TERM 1; while true; do sleep 0.1; done'
            """)
        #expect(run.code == 7)
    }

    /// A command prefix that runs a program as PID 1 of a new namespace, with its own `/proc`.
    private let container = "exec unshare --user --map-root-user --pid --fork --mount-proc"

    // MARK: Outages and daemons

    @Test func `a command outlives an outage that is shorter than its TTL`() throws {
        let short = try scripts.start("exec concord lock --ttl 2s /short -- sh -c 'touch short; exec sleep 100'")
        let long = try scripts.start(
            """
            exec concord lock --ttl 5m /backup -- sh -c 'touch long; while [ ! -e end ]; do sleep 0.1; done; exit 3'
            """)
        try eventually("both run") { scripts.hasFile("short") && scripts.hasFile("long") }
        scripts.cluster.kill(0)
        #expect(short.exitCode() == 125)
        #expect(long.process.poll() == nil)
        try scripts.cluster.start(0)
        try scripts.cluster.waitUntilReady()
        #expect(try scripts.run("concord lock --wait 0s /backup -- true").code == 124)
        #expect(try scripts.run("touch end").code == 0)
        #expect(long.exitCode() == 3)
        #expect(try scripts.run("concord lock --wait 10s /backup -- true").code == 0)
    }

    @Test func `a command gets no grace period if its lock expired while concord was suspended`() throws {
        let holder = try scripts.start(
            """
            exec concord lock --ttl 3s /x -- sh -c '
            trap ": >survived" TERM; echo $$ >command; while true; do sleep 0.1; done'
            """)
        try eventually("the command runs") { try scripts.isRunning("command") }
        // Stop the watchdog process too, to simulate a suspended machine.
        let frozen = try scripts.run(
            """
            for process in /proc/[0-9]*; do
                grep -qs concord-guard $process/comm &&
                    grep -qs "^PPid:.\(holder.process.identifier)$" $process/status && echo ${process#/proc/}
            done >guard
            test -s guard && kill -STOP \(holder.process.identifier) $(cat guard)
            """)
        #expect(frozen.code == 0)
        try eventually("the lock is free") { try scripts.run("concord lock --wait 0s /x -- true").code == 0 }
        #expect(try scripts.run("kill -CONT \(holder.process.identifier)").code == 0)
        try eventually("the command ends") { try !scripts.isRunning("command") }
        #expect(try scripts.run("kill -CONT $(cat guard)").code == 0)
        #expect(holder.exitCode() == 125)
        #expect(!scripts.hasFile("survived"))
    }

    @Test func `failing to release the lock does not change the exit code`() throws {
        let holder = try scripts.start(
            "exec concord lock --ttl 5m /tf -- sh -c 'touch begun; while [ ! -e end ]; do sleep 0.1; done'")
        try eventually("the command runs") { scripts.hasFile("begun") }
        scripts.cluster.kill(0)
        #expect(try scripts.run("touch end").code == 0)
        #expect(holder.exitCode() == 0)
    }

    @Test func `a flag releases the lock when the command exits, even if it started a daemon`() throws {
        let run = try scripts.run(
            """
            concord lock --leave-daemons /x -- sh -c '
            setsid sh -c "echo \\$\\$ >daemon; touch up; exec sleep 100" & while [ ! -e up ]; do sleep 0.1; done'
            concord lock --wait 0s /x -- true
            """)
        #expect(run.code == 0)
        #expect(try scripts.isRunning("daemon"))
        #expect(try scripts.run("kill $(cat daemon)").code == 0)
    }
}

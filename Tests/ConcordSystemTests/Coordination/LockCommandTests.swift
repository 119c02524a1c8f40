import ConcordLinux
import Testing

/// Runs `concord lock` and its child commands as real processes.
@Suite(.serialized) struct LockCommandTests {
    let scripts: ShellCluster

    init() throws {
        scripts = try ShellCluster()
    }

    @Test func `concord lock exits with the command's code, or a reserved one if it could not run`() throws {
        let codes = try scripts.run(
            """
            for command in 'exit 3' 'kill -9 $$'; do concord lock /deploy -- sh -c "$command"; echo $?; done
            concord lock /deploy -- no-such-program; echo $?
            concord lock /deploy -- /tmp; echo $?
            concord lock /deploy; echo $?
            concord --endpoints http://127.0.0.1:1 --timeout 100ms lock /deploy -- true; echo $?
            """)
        #expect(codes.output == "3\n137\n127\n126\n125\n125\n")
    }

    @Test func `the command inherits the standard streams`() throws {
        let run = try scripts.run("echo foo | concord lock /x -- cat")
        #expect(run.code == 0 && run.output == "foo\n")
    }

    @Test func `exactly one of five concurrent non-blocking attempts runs its command`() throws {
        let attempts = try (0..<5).map { _ in try scripts.start("exec concord lock --wait 0s /dns -- sleep 5") }
        #expect(attempts.map { $0.exitCode() ?? -1 }.sorted() == [0, 124, 124, 124, 124])
    }

    @Test func `concord lock exits with 124 when --wait elapses`() throws {
        let holder = try scripts.start("exec concord lock /x -- sh -c 'touch held; exec sleep 100'")
        try eventually("the lock is held") { scripts.hasFile("held") }
        let begun = SystemClock.monotonicMilliseconds()
        #expect(try scripts.run("concord lock --wait 1s /x -- touch granted").code == 124)
        #expect(SystemClock.monotonicMilliseconds() - begun >= 1000)
        holder.process.send(.terminate)
        #expect(holder.exitCode() == 143)
        #expect(!scripts.hasFile("granted"))
    }

    @Test func `with --hold, the lock outlasts the command and then expires`() throws {
        let run = try scripts.run(
            """
            concord lock --wait 0s --ttl 3s --hold 3s /report -- true; echo $?
            concord lock --wait 0s --ttl 3s --hold 3s /report -- true; echo $?
            concord lock /report -- true; echo $?
            """)
        #expect(run.output == "0\n124\n0\n")
    }

    @Test func `a signal is forwarded once, and the lock is released when the command exits`() throws {
        let holder = try scripts.start(
            """
            exec concord lock /tf -- sh -c 'trap "echo signal" TERM; touch ready
            while [ ! -e end ]; do sleep 0.1; done; exit 7'
            """)
        try eventually("the command runs") { scripts.hasFile("ready") }
        holder.process.send(.terminate)
        try eventually("the signal arrives") { try holder.output() == "signal\n" }
        #expect(try scripts.run("concord lock --wait 0s /tf -- true").code == 124)
        #expect(try scripts.run("touch end").code == 0)
        #expect(holder.exitCode() == 7)
        #expect(try holder.output() == "signal\n")
        #expect(try scripts.run("concord lock --wait 0s /tf -- true").code == 0)
    }

    @Test func `SIGTERM makes a waiter exit immediately and leave the queue`() throws {
        let holder = try scripts.start("exec concord lock --ttl 1m /x -- sh -c 'touch held; sleep 100'")
        try eventually("the lock is held") { scripts.hasFile("held") }
        let waiter = try scripts.start("exec concord lock --ttl 1m /x -- touch granted")
        let list = "concord lease list | grep -c 1m"
        try eventually("it waits") { try scripts.run(list).output == "2\n" }
        waiter.process.send(.terminate)
        #expect(waiter.exitCode(within: 5_000) == 143)
        #expect(try scripts.run(list).output == "1\n")
        holder.process.send(.terminate)
        #expect(holder.exitCode() == 143)
        #expect(try scripts.run("concord lock --wait 0s /x -- true").code == 0)
        #expect(!scripts.hasFile("granted"))
    }

    @Test func `the command's whole process group is killed when the lock is lost`() throws {
        let holder = try scripts.start(
            "exec concord lock --ttl 3s /r -- sh -c 'trap \"\" TERM; sleep 100 & echo $! > replicate; wait'")
        try eventually("the command runs") { try scripts.isRunning("replicate") }
        scripts.cluster.kill(0)
        let start = SystemClock.monotonicMilliseconds()
        #expect(holder.exitCode() == 125)
        #expect(SystemClock.monotonicMilliseconds() - start < 3_000)
        #expect(try !scripts.isRunning("replicate"))
    }

    @Test func `the command is terminated when concord is killed`() throws {
        let holder = try scripts.start(
            "exec concord lock /r -- sh -c 'sleep 100 & echo $! > replicate; wait'")
        try eventually("the command runs") { try scripts.isRunning("replicate") }
        holder.process.killAndWait()
        try eventually("the command ends") { try !scripts.isRunning("replicate") }
    }

    @Test func `the command's writes carry the tokens of all enclosing locks`() throws {
        let run = try scripts.run(
            """
            exec 3>&1 >/dev/null
            concord put /billing; concord guard /billing --lock /billing
            concord put /billing/7 no; echo $? >&3
            concord lock /billing -- concord lock /inner -- concord put /billing/7 paid; echo $? >&3
            token=$(concord lock /billing -- sh -c 'echo $CONCORD_FENCING_TOKEN')
            concord lock /billing -- true
            concord put /billing/7 late --fencing-token $token@/billing; echo $? >&3
            concord lock /billing -- concord guard /billing --remove; echo $? >&3
            concord get /billing/7 >&3
            """)
        #expect(run.output == "1\n0\n1\n0\npaid")
    }
}

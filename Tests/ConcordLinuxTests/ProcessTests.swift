import ConcordLinux
import Testing

@Suite struct ChildProcessTests {
    @Test func `a child's exit code is reported`() throws {
        let child = try ChildProcess(path: "/bin/sh", arguments: ["-c", "exit 7"])
        #expect(child.wait(milliseconds: 10_000) == .exited(code: 7))
        #expect(child.poll() == .exited(code: 7))
        child.send(.kill)
    }

    @Test func `a child can be stopped, resumed and killed`() throws {
        let child = try ChildProcess(path: "/bin/sleep", arguments: ["1000"])
        #expect(child.poll() == nil)
        child.send(.stop)
        child.send(.resume)
        #expect(child.poll() == nil)
        child.send(.kill)
        #expect(child.wait(milliseconds: 10_000) == .killed(signal: 9))
    }

    @Test func `a child gets its arguments, environment and standard streams, but no other descriptor`() throws {
        let output = try Pipe.make()
        let child = try ChildProcess(
            path: "/bin/sh", arguments: ["-c", "echo \"$1 $CONCORD_X\"; ls /proc/self/fd | wc -l", "sh", "a b"],
            environment: ["CONCORD_X=set", "PATH=/usr/bin:/bin"],
            standard: .init(output: output.writer.number))
        #expect(child.wait(milliseconds: 10_000) == .exited(code: 0))
        // `ls` has four descriptors: the three standard ones and the directory it lists.
        #expect(String(decoding: try output.reader.read(count: 1000), as: UTF8.self) == "a b set\n4\n")
    }

    @Test(arguments: [false, true])
    func `a child leads a process group of its own, unless it shares the terminal`(sharesTerminal: Bool) throws {
        let child = try ChildProcess(
            path: "/bin/sh", arguments: ["-c", "read -r _ _ _ _ group _ </proc/self/stat; [ $group = $$ ]"],
            standard: .init(sharesTerminal: sharesTerminal))
        #expect(child.wait(milliseconds: 10_000) == .exited(code: sharesTerminal ? 1 : 0))
    }

    @Test func `starting a missing program fails with not found`() {
        #expect {
            _ = try ChildProcess(path: "/no/such/program", arguments: [])
        } throws: { error in
            (error as? SystemError)?.isNotFound == true
        }
    }

    @Test func `SIGTERM terminates a child even if the parent blocks it`() throws {
        let thread = try Thread.start(name: "blocked") {
            do {
                let signals = try SignalSource([.terminate])
                let child = try ChildProcess(path: "/bin/sleep", arguments: ["1000"])
                child.send(.terminate)
                #expect(child.wait(milliseconds: 10_000) == .killed(signal: 15))
                #expect(try signals.next() == nil)
            } catch {
                Issue.record(error)
            }
        }
        thread.join()
    }
}

@Suite struct SignalTests {
    @Test func `a signal is read from its source exactly once`() throws {
        let thread = try Thread.start(name: "signals") {
            do {
                let signals = try SignalSource([.terminate, .interrupt])
                #expect(try signals.next() == nil)
                SignalSource.sendToThisThread(.terminate)
                #expect(try signals.descriptor.waitReadable(milliseconds: 10_000))
                #expect(try signals.next() == .terminate)
                #expect(try signals.next() == nil)
            } catch {
                Issue.record(error)
            }
        }
        thread.join()
    }
}

@Suite struct ClockTests {
    @Test func `the monotonic clock never goes backwards, and CPU time grows with work`() {
        let (start, used) = (SystemClock.monotonicNanoseconds(), SystemClock.processTimeNanoseconds())
        var last = start
        while SystemClock.monotonicNanoseconds() < start + 2_000_000 {
            let now = SystemClock.monotonicNanoseconds()
            #expect(now >= last)
            last = now
        }
        #expect(SystemClock.processTimeNanoseconds() > used)
        #expect(SystemClock.boottimeMilliseconds() >= SystemClock.monotonicMilliseconds())
        #expect(SystemClock.wallMilliseconds() > 1_700_000_000_000)
    }

    @Test func `random numbers do not repeat`() {
        #expect(SystemRandom.bytes(count: 0) == [])
        #expect(Set((0..<1000).map { _ in SystemRandom.uint128() }).count == 1000)
    }

    @Test func `the process can read its executable path, id, memory use and environment`() {
        #expect(ProcessEnvironment.executablePath.hasPrefix("/"))
        #expect(ProcessEnvironment.processIdentifier > 1)
        #expect(ProcessEnvironment.residentBytes > 1 << 20)
        #expect(ProcessEnvironment.raiseDescriptorLimit() >= 256)
        #expect(ProcessEnvironment.variables(prefix: "PATH").contains { $0.name == "PATH" && $0.value.contains("/") })
    }
}

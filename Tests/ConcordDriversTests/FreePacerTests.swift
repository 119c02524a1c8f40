import ConcordDrivers
import ConcordLinux
import Testing

@Suite struct FreePacerTests {
    @Test func `a thread that has freed for a slice of time waits until the loop has collected`() throws {
        let (loop, finished) = (try Wakeup(), try Wakeup())
        let pacer = try FreePacer(waking: loop)
        // A turn before the pause must not count for it.
        pacer.collect()
        let thread = try Thread.start(name: "freeing") {
            pacer.pace { pause in
                let end = SystemClock.monotonicNanoseconds() + ServerLimits.freeNanosecondsPerTurn
                while SystemClock.monotonicNanoseconds() < end {}
                pause()
            }
            finished.signal()
        }
        #expect(loop.wait(milliseconds: 60_000))
        #expect(!finished.wait(milliseconds: 20))
        pacer.collect()
        thread.join()
    }
}

import Testing

/// Checks for language features that are banned, or allowed only in certain files.
@Suite struct LanguageTests {
    /// These modules must be deterministic, so that the simulator can replay any run from its seed.
    static let pure: Set = [
        "ConcordBytes", "ConcordModel", "ConcordRaft", "ConcordState", "ConcordStorage", "ConcordReplica",
        "ConcordBackup", "ConcordHTTP", "ConcordEndpoints", "ConcordAPI", "ConcordSimulator", "ConcordChecker",
        "ConcordDNS", "ConcordZooKeeper", "ConcordGateway", "ConcordHTTP2", "ConcordScripted", "ConcordCalendar",
        "ConcordServiceFiles", "ConcordAgentCore", "ConcordFleet", "ConcordCopy", "ConcordEtcd", "ConcordConsul",
        "ConcordFrontEnds", "ConcordText",
    ]

    /// Constructs that use clocks, randomness, I/O, the environment, threads or the per-process hash seed.
    static let effects = [
        "Date()", "timeIntervalSinceNow", "Date.now", "ContinuousClock", "SuspendingClock", "clock_gettime",
        "gettimeofday", "DispatchTime",
        "SystemRandomNumberGenerator", ".shuffled()", ".shuffle()", ".randomElement()", "UUID(", "arc4random",
        "print(", "debugPrint(", "dump(", "readLine(", "FileManager", "FileHandle", "ProcessInfo", "getenv(",
        "CommandLine.arguments", "DispatchQueue", "Thread(", "pthread_create", "Mutex<", "Atomic<", "async", "await",
        "actor", "Task", "contentsOfFile", "Hasher(", "hashValue",
    ]

    /// The one pure file that may have a lock. It only passes a value to another thread, and decides nothing.
    static let handoverFile = "Sources/Core/ConcordReplica/Jobs/Handover.swift"

    /// These files use the client library, on one thread whose tasks the seed orders.
    static let libraryPaths = [
        "Sources/Testing/ConcordSimulator/Library/", "Sources/Testing/ConcordFleet/Takeovers/SiteClients.swift",
    ]
    static let libraryEffects = ["Mutex<", "async", "await", "Task"]

    static let unsafeModules: Set = ["ConcordBytes", "ConcordLinux", "ConcordHTTP2"]
    static let unsafeFiles: Set = [
        // Writes to the terminal, including on platforms without ConcordLinux.
        "Sources/Tool/ConcordCommandLine/Output/StandardStream.swift",
        // Reads the arguments from the kernel, in programs without Foundation.
        "Sources/Server/ConcordServer/Manual.swift",
        "Sources/Tool/ConcordCommandLine/Output/TerminalKeys.swift",
        "Sources/Tool/ConcordCommandLine/Program+Arguments.swift",
        // Passes two buffers to zlib.
        "Sources/Server/ConcordServer/Zlib.swift",
        // Creates files exclusively and replaces them atomically, which Foundation cannot do.
        "Sources/Tool/ConcordCommandLine/Output/AtomicFile.swift",
        // Holds the handle of an exchange in the C library of Kerberos.
        "Sources/Server/ConcordKerberos/GSSContext.swift",
        // The harness needs its own sockets because it must not import the code under test.
        "Jepsen-style/Harness/Sockets/LoopbackSocket.swift",
        // Spawns commands on every platform that the tool supports.
        "Sources/Tool/ConcordTool/Processes/CommandCalls.swift",
        // The standard library has no safe API for running an executor's jobs.
        "Sources/Client/ConcordClient/Leases/KeeperExecutor.swift",
        "Sources/Client/ConcordTestKit/Engine/SeededExecutor.swift",
        // The system's calls for the host name and for certificates return their results through pointers.
        "Sources/Client/ConcordClient/Leases/ProcessDocument+Current.swift",
        "Sources/Client/ConcordClient/Transport/PrivateAuthorities+Trust.swift",
        // Receives a raw input buffer from libFuzzer.
        "Tests/Fuzz/Shared/EntryPoint.swift",
    ]
    /// The number of lines that a `Safe:` comment covers, roughly one function.
    static let reasonLinesMax = 24
    /// The only lines of the manifest that may set compiler flags. Each shortens the build, a start or a request.
    static let approvedFlags = [
        #"let lineTables = SwiftSetting.unsafeFlags(["-Xfrontend", "-gline-tables-only"])"#,
        #"let wholeModuleFlags = ["-wmo", "-disable-batch-mode", "-no-emit-module-separately-wmo"]"#,
        #"let oneObject = ["-num-threads", "2", "-Xfrontend", "-enable-single-module-llvm-emission"]"#,
        #"let skippedWork = ["-index-ignore-system-modules", "-Xfrontend", "-disable-llvm-verify"]"#,
        #"let wholeModules = SwiftSetting.unsafeFlags(wholeModuleFlags + oneObject + skippedWork, .when(configuration: .debug))"#,
        #"let unoptimized = SwiftSetting.unsafeFlags(["-Onone"])"#,
        #"let optimized = SwiftSetting.unsafeFlags(["-O"], .when(configuration: .debug))"#,
        #"let testFlags = SwiftSetting.unsafeFlags(["-Xfrontend", "-gnone", "-no-emit-module-separately-wmo"])"#,
        #"let noAccessChecks = SwiftSetting.unsafeFlags(["-enforce-exclusivity=unchecked"], .when(configuration: .release))"#,
        #"let eagerMoves = SwiftSetting.unsafeFlags(["-Xfrontend", "-enable-lexical-lifetimes=false"])"#,
        #"let staticRuntime = LinkerSetting.unsafeFlags(["-static-stdlib"], .when(platforms: [.linux], configuration: .release))"#,
    ]
    static let realTimeTargets: Set = ["ConcordLinuxTests", "ConcordSystemTests"]

    @Test func `pure modules have no side effects`() {
        expectNone(Repository.product.flatMap(LanguageTests.effectFindings))
    }

    @Test func `every kind of side effect in a pure module is flagged`() {
        func findings(_ line: String, in target: String = "ConcordRaft") -> Int {
            LanguageTests.effectFindings(SourceText(path: "Sources/Core/\(target)/a.swift", text: line)).count
        }
        for effect in LanguageTests.effects { #expect(findings("let a = \(effect)") == 1, "\(effect)") }
        #expect(findings("let a = Int.random(in: 0..<3)") == 1)
        #expect(findings("let a = Int.random(in: 0..<3, using: &random)") == 0)
        #expect(findings("let fingerprint = \"print(1)\" // print(1)") == 0)
        #expect(findings("print(1)", in: "ConcordTool") == 0)
    }

    @Test func `unchecked memory access appears only in allowed files and with a justification`() {
        expectNone(Repository.swift.flatMap(LanguageTests.unsafeFindings))
    }

    @Test func `unchecked memory access in other files or without a justification is flagged`() {
        func findings(_ text: String, in path: String) -> [Finding] {
            LanguageTests.unsafeFindings(SourceText(path: path, text: text))
        }
        let reasoned = "// Safe: the buffer outlives the call.\nunsafe a()"
        #expect(findings(reasoned, in: "Sources/Server/ConcordLinux/a.swift").isEmpty)
        #expect(findings(reasoned, in: "Sources/Core/ConcordRaft/a.swift").count == 1)
        #expect(findings(reasoned, in: "Tests/Fuzz/Shared/EntryPoint.swift").isEmpty)
        #expect(findings(reasoned, in: "Tests/Fuzz/Paths.swift").count == 1)
        #expect(findings("// A remark.\nunsafe a()", in: "Sources/Server/ConcordLinux/a.swift").count == 1)
        let far = "// Safe: so it is.\n" + String(repeating: "\n", count: 24) + "unsafe a()"
        #expect(findings(far, in: "Sources/Server/ConcordLinux/a.swift").count == 1)
        let once = "// Safe here and below: a string lives as long as the call.\n"
        #expect(
            findings(
                once + String(repeating: "\n", count: 90) + "unsafe a()", in: "Sources/Server/ConcordLinux/a.swift"
            )
            .isEmpty)
        #expect(findings("let a: UnsafeRawPointer // unsafe", in: "Sources/Core/ConcordRaft/a.swift").isEmpty)
    }

    @Test func `the code has no banned shortcuts or to-do comments`() {
        expectNone((Repository.swift + [Repository.package]).flatMap(LanguageTests.shortcutFindings))
    }

    @Test func `the manifest sets every approved compiler flag`() {
        for flag in LanguageTests.approvedFlags { #expect(Repository.package.lines.contains(flag)) }
    }

    @Test func `only tests, the harness, the model and the benchmarks' commands are compiled without optimization`() {
        let uses = Repository.package.code.indices.filter { Repository.package.code[$0].mentions("unoptimized") }
        let allowed = ["let unoptimized =", ".testTarget(", "(unoptimizedModules.contains(name) ? [unoptimized] : [])"]
        let modules = #"["ConcordBench", "ConcordHarness", "ConcordTrials", "ConcordReference", "ConcordScenarios"]"#
        #expect(Repository.package.lines.contains("let unoptimizedModules = \(modules)"))
        #expect(uses.count == allowed.count)
        for index in uses { #expect(allowed.contains { Repository.package.lines[index].contains($0) }) }
    }

    @Test func `every banned shortcut is flagged`() {
        func findings(_ text: String, in path: String = "Sources/Core/ConcordRaft/a.swift") -> Int {
            LanguageTests.shortcutFindings(SourceText(path: path, text: text)).count
        }
        #expect(findings("let a = try! b()") == 1)
        #expect(findings("let a = b as! C") == 1)
        #expect(findings("fatalError(\"no\")") == 1)
        #expect(findings("@testable import ConcordRaft", in: "Tests/A/a.swift") == 1)
        #expect(findings("// TODO: later") == 1)
        #expect(findings("/// FIXME") == 1)
        #expect(findings("swiftSettings: [.unsafeFlags([\"-O\"])]", in: "Package.swift") == 1)
        let allowed = LanguageTests.approvedFlags[0]
        #expect(findings(allowed, in: "Package.swift") == 0)
        #expect(findings(allowed) == 1)
        #expect(findings(allowed + allowed, in: "Package.swift") == 1)
        #expect(findings("let flags = [\"-Ounchecked\"]", in: "Package.swift") == 1)
        #expect(findings("let a = try? b() as? C // a reason, not a task") == 0)
    }

    @Test func `no test is disabled, and only real-time tests sleep`() {
        expectNone(Repository.swift.flatMap(LanguageTests.waitingFindings))
    }

    @Test func `a sleeping or disabled test is flagged`() {
        func findings(_ text: String, in target: String = "ConcordRaftTests") -> Int {
            LanguageTests.waitingFindings(SourceText(path: "Tests/\(target)/a.swift", text: text)).count
        }
        #expect(findings("try await Task.sleep(for: .seconds(1))") == 1)
        #expect(findings("usleep(5)") == 1)
        #expect(findings("Thread.sleep(forTimeInterval: 1)") == 1)
        #expect(findings("@Test(.disabled(\"flaky\")) func a() {}") == 1)
        #expect(findings("withKnownIssue { }", in: "ConcordSystemTests") == 1)
        #expect(findings("usleep(5)", in: "ConcordSystemTests") == 0)
        #expect(findings("@Test(.disabled()) func a() {}", in: "ConcordLinuxTests") == 1)
        #expect(findings("@Test func aSleepingMemberWakesUp() {}") == 0)
    }

    static func effectFindings(_ file: SourceText) -> [Finding] {
        guard file.isProduct, pure.contains(file.target) else { return [] }
        let effects = effects.filter(file.text.containsBytes)
        return file.code.enumerated().flatMap { index, line in
            var found = effects.filter(line.mentions)
            if file.path == handoverFile { found.removeAll { $0 == "Mutex<" } }
            if libraryPaths.contains(where: file.path.hasPrefix) { found.removeAll(where: libraryEffects.contains) }
            if line.mentions(".random(in:") && !line.mentions("using:") { found.append(".random(in:") }
            return found.map { Finding(file.path, line: index + 1, "\($0) in a pure module") }
        }
    }

    static func unsafeFindings(_ file: SourceText) -> [Finding] {
        guard file.text.containsBytes(of: "unsafe") else { return [] }
        let isAllowed = file.isProduct && unsafeModules.contains(file.target) || unsafeFiles.contains(file.path)
        var reasonEnds = -1
        return file.code.indices.compactMap { index in
            if file.comments[index].mentions("Safe here and below:") { reasonEnds = .max }
            if file.comments[index].mentions("Safe:") { reasonEnds = max(reasonEnds, index + reasonLinesMax - 1) }
            guard file.code[index].mentions("unsafe") else { return nil }
            guard isAllowed else {
                return Finding(file.path, line: index + 1, "unsafe outside of \(unsafeModules.sorted())")
            }
            guard index > reasonEnds else { return nil }
            return Finding(file.path, line: index + 1, "unsafe without a Safe: comment")
        }
    }

    static func shortcutFindings(_ file: SourceText) -> [Finding] {
        let shortcuts = ["try!", "as!", "fatalError(", "@testable", "@_effects", "unsafeFlags", "Ounchecked"]
            .filter(file.text.containsBytes)
        let unfinished = ["TODO", "FIXME", "XXX", "HACK"].filter(file.text.containsBytes)
        return file.lines.indices.flatMap { index in
            // The manifest passes compiler flags as string literals, so its literals are searched too.
            let isManifest = file.path == "Package.swift"
            if isManifest, approvedFlags.contains(file.lines[index]) { return [Finding]() }
            let code = isManifest ? file.lines[index] : file.code[index]
            let found = shortcuts.filter(code.mentions) + unfinished.filter(file.comments[index].mentions)
            return found.map { Finding(file.path, line: index + 1, "\($0) is not allowed") }
        }
    }

    static func waitingFindings(_ file: SourceText) -> [Finding] {
        guard !file.isProduct else { return [] }
        let never = [".disabled(", "withKnownIssue", "XCTSkip"]
        let waiting = [".sleep(", "usleep(", "nanosleep(", "sleep("]
        let forbidden = (never + (realTimeTargets.contains(file.target) ? [] : waiting)).filter(file.text.containsBytes)
        return file.code.enumerated().compactMap { index, line in
            guard let found = forbidden.first(where: line.mentions) else { return nil }
            return Finding(file.path, line: index + 1, "\(found) in a test")
        }
    }
}

// swift-tools-version: 6.3
import PackageDescription

let isCI = Context.environment["CI"] == "true"
let isForDebugger = Context.environment["CONCORD_DEBUGGER"] != nil
/// Warnings are errors only on Linux: Xcode suppresses those of a dependency, and the compiler refuses both at once.
let strict: [SwiftSetting] =
    [
        .strictMemorySafety(),
        .enableUpcomingFeature("ExistentialAny"),
        .enableUpcomingFeature("InternalImportsByDefault"),
        .enableUpcomingFeature("MemberImportVisibility"),
        .define("SocketTransport", .when(traits: ["AllTransports"])),
        .define("URLSessionTransport", .when(traits: ["AllTransports"])),
    ] + (isCI ? [.treatAllWarnings(as: .error, .when(platforms: [.linux]))] : [])

// Compiler flags are set here and never on a command line, so that every command reuses the modules of the others.

/// Backtraces and profiles need only line numbers. Set `CONCORD_DEBUGGER` to see variables in a debugger. SwiftPM has
/// no setting for this, and calls every raw flag unsafe. This one changes only debug information, and removes no check.
let lineTables = SwiftSetting.unsafeFlags(["-Xfrontend", "-gline-tables-only"])
/// A debug build compiles a module in one process, as a release build does, instead of reading it again for every few
/// files.
let wholeModuleFlags = ["-wmo", "-disable-batch-mode", "-no-emit-module-separately-wmo"]
/// SwiftPM expects an object for each file, which takes `-num-threads`. All but one stay empty, because each would
/// repeat the code that copies and destroys values.
let oneObject = ["-num-threads", "2", "-Xfrontend", "-enable-single-module-llvm-emission"]
/// Only a release build verifies the compiler's output.
let skippedWork = ["-index-ignore-system-modules", "-Xfrontend", "-disable-llvm-verify"]
/// These flags only shorten a debug build. They remove no check at run time, and never reach an optimized program.
let wholeModules = SwiftSetting.unsafeFlags(wholeModuleFlags + oneObject + skippedWork, .when(configuration: .debug))
/// This saves three fifths of the compile time, for code that is not part of `concordd` or `concord`.
let unoptimized = SwiftSetting.unsafeFlags(["-Onone"])
/// For the small module whose loops touch every byte. Checks of bounds, overflow and exclusive access stay.
let optimized = SwiftSetting.unsafeFlags(["-O"], .when(configuration: .debug))
/// A failed `#expect` names its own line, and emitting a test module separately would expand every macro twice.
let testFlags = SwiftSetting.unsafeFlags(["-Xfrontend", "-gnone", "-no-emit-module-separately-wmo"])

/// Checks of exclusive access would double the instructions of a read. Checks of bounds and overflow stay. An overlapping
/// access through a class does not trap in a release, so debug builds and the fuzzers keep these checks to find it.
let noAccessChecks = SwiftSetting.unsafeFlags(["-enforce-exclusivity=unchecked"], .when(configuration: .release))
/// A value ends at its last use, so the compiler moves it instead of copying it, which saves 4 % of a write.
/// This removes no check. These modules own no descriptor that could close early; keep the owner of an `unowned`
/// reference alive explicitly.
let eagerMoves = SwiftSetting.unsafeFlags(["-Xfrontend", "-enable-lexical-lifetimes=false"])
/// Binding the symbols of Swift's shared libraries takes longer than a whole command of `concord`.
/// This changes only how the program is linked, and removes no check.
let staticRuntime = LinkerSetting.unsafeFlags(["-static-stdlib"], .when(platforms: [.linux], configuration: .release))
/// Only modules that are compiled for the static Foundation name its parts themselves.
let foundationParts = [
    "CoreFoundation", "_CFURLSessionInterface", "_FoundationICU", "_FoundationCShims", "_FoundationCollections",
].map { LinkerSetting.linkedLibrary($0, .when(platforms: [.linux], configuration: .release)) }
/// The pure modules that every request passes, and the program that counts what they cost.
let hotModules = [
    "ConcordModel", "ConcordRaft", "ConcordState", "ConcordReplica", "ConcordGateway", "ConcordHTTP",
    "ConcordEndpoints", "concord-work",
]
/// The other protocols, whose calls refer to each other without owning.
let frontEndModules = ["ConcordEtcd", "ConcordZooKeeper", "ConcordConsul"]

/// The folders of `Sources`, and the targets in each.
let folders = [
    "Core": [
        "ConcordBytes", "ConcordModel", "ConcordRaft", "ConcordState", "ConcordStorage", "ConcordReplica",
        "ConcordBackup", "ConcordCalendar", "ConcordText", "CConcordChecksum",
    ],
    "Protocols": [
        "ConcordGateway", "ConcordHTTP", "ConcordAPI", "ConcordEndpoints", "ConcordConsole", "ConcordDNS",
        "ConcordZooKeeper", "ConcordEtcd", "ConcordHTTP2", "CConcordHTTP2", "ConcordConsul", "ConcordFrontEnds",
        "ConcordAgentCore",
        "ConcordServiceFiles",
    ],
    "Server": [
        "ConcordServer", "ConcordAgent", "ConcordDrivers", "ConcordProbe", "ConcordLinux", "CConcordLinux",
        "CConcordAllocator", "CConcordManual", "CConcordZlib", "ConcordKerberos", "CConcordKerberos", "concordd",
    ],
    "Client": ["ConcordClient", "ConcordTestKit", "CConcordTasks"],
    "Tool": [
        "ConcordTool", "ConcordCopy", "ConcordCommandLine", "CConcordProcess", "concord", "ConcordDeploy",
        "concord-deploy", "CConcordCurl",
    ],
    "Testing": [
        "ConcordScripted", "ConcordSimulator", "ConcordReference", "ConcordScenarios", "ConcordLoad", "ConcordBench",
        "ConcordFleet", "concord-sim", "concord-bench", "concord-work",
    ],
]

/// Returns the directory of a target. A target that no folder lists is in `Jepsen-style`.
func path(_ name: String) -> String {
    folders.first { $0.value.contains(name) }.map { "Sources/\($0.key)/\(name)" } ?? "Jepsen-style/\(name)"
}

func cModule(_ name: String, libraries: [String] = []) -> Target {
    .target(name: name, path: path(name), linkerSettings: libraries.map { .linkedLibrary($0) })
}

/// The first three give orders to other code and to processes, and wait for them. Optimizing the other two would add
/// minutes to every build.
let unoptimizedModules = ["ConcordBench", "ConcordHarness", "ConcordTrials", "ConcordReference", "ConcordScenarios"]

func settings(_ name: String) -> [SwiftSetting] {
    let common =
        strict + [wholeModules] + (isForDebugger ? [] : [lineTables])
        + (hotModules.contains(name) ? [noAccessChecks, eagerMoves] : [])
        + (frontEndModules.contains(name) ? [noAccessChecks] : [])
    if name == "ConcordBytes", !isForDebugger { return common + [optimized] }
    // An optimized model halves the time of a seed, which pays before thousands of them.
    if name == "ConcordReference", Context.environment["CONCORD_MANY_SEEDS"] != nil { return common }
    return common + (unoptimizedModules.contains(name) ? [unoptimized] : [])
}

/// A module of the product. `ImportTests` checks that it imports only its dependencies.
func module(_ name: String, _ dependencies: [Target.Dependency] = []) -> Target {
    .target(name: name, dependencies: dependencies, path: path(name), swiftSettings: settings(name))
}

/// A module in `Jepsen-style` that checks the product from outside. Only `ConcordTrials` imports the client library,
/// in order to test it.
func checker(_ name: String, _ dependencies: [Target.Dependency] = []) -> Target {
    .target(
        name: name, dependencies: dependencies, path: "Jepsen-style/\(name.dropFirst("Concord".count))",
        swiftSettings: settings(name))
}

func program(_ name: String, _ dependencies: [Target.Dependency]) -> Target {
    .executableTarget(name: name, dependencies: dependencies, path: path(name), swiftSettings: settings(name))
}

/// A program in `docs/examples`. Like any user's program, it sees only the library's public API.
func example(_ name: String) -> Target {
    .executableTarget(
        name: "example-\(name)", dependencies: ["ConcordClient"], path: "docs/examples/\(name)", packageAccess: false,
        swiftSettings: strict)
}

/// Tests are compiled without optimization, against the optimized product: optimizing the code that `#expect` expands
/// to takes longer than running it.
func tests(_ name: String, _ dependencies: [Target.Dependency]) -> Target {
    .testTarget(name: name, dependencies: dependencies, swiftSettings: strict + [wholeModules, testFlags, unoptimized])
}

/// Tests whose own generators and models compute so much in a full sweep that optimizing them pays off then.
func optimizedTests(_ name: String, _ dependencies: [Target.Dependency]) -> Target {
    guard Context.environment["TEST_SWEEPS"] == "full" else { return tests(name, dependencies) }
    return .testTarget(name: name, dependencies: dependencies, swiftSettings: strict + [wholeModules, testFlags])
}

/// The tests of a module that has episodes. They may import whatever the scenarios do.
func scenarioTests(_ module: String, _ others: [Target.Dependency] = []) -> Target {
    tests(module + "Tests", [.byName(name: module), "ConcordScenarios"] + others)
}

let socketsOnly: TargetDependencyCondition? = .when(platforms: [.linux], traits: ["SocketTransport", "AllTransports"])

let package = Package(
    name: "concord",
    // These versions are for the two libraries. The programs need Linux.
    platforms: [.macOS(.v15), .iOS(.v18)],
    products: [
        .executable(name: "concordd", targets: ["concordd"]),
        // A dependency of the target would also pass its way of linking on to the tests.
        .executable(name: "concord", targets: ["concord", "CConcordCurl"]),
        .executable(name: "concord-deploy", targets: ["concord-deploy"]),
        .executable(name: "concord-bench", targets: ["concord-bench"]),
        .executable(name: "concord-jepsen", targets: ["concord-jepsen"]),
        .executable(name: "concord-sim", targets: ["concord-sim"]),
        .library(name: "ConcordClient", targets: ["ConcordClient", "ConcordModel"]),
        .library(name: "ConcordTestKit", targets: ["ConcordTestKit"]),
    ],
    traits: [
        .trait(
            name: "SocketTransport",
            description: "On Linux, the client library speaks over sockets and OpenSSL instead of URLSession."),
        .trait(
            name: "URLSessionTransport",
            description: "The client library has a URLSession transport, too; Linux links libcurl for it."),
        // SwiftPM passes several traits to the compiler in random order, and recompiles whenever that order changes.
        .trait(name: "AllTransports", description: "Both of the above."),
        .default(enabledTraits: ["AllTransports"]),
    ],
    targets: [
        cModule("CConcordLinux", libraries: ["ssl", "crypto"]),
        cModule("CConcordHTTP2", libraries: ["nghttp2"]),
        cModule("CConcordAllocator", libraries: ["mimalloc"]),
        cModule("CConcordZlib", libraries: ["z"]),
        cModule("CConcordManual"),
        cModule("CConcordKerberos"),
        cModule("CConcordProcess"),
        .target(name: "CConcordCurl", path: path("CConcordCurl"), linkerSettings: [staticRuntime] + foundationParts),
        cModule("CConcordTasks"),
        cModule("CConcordChecksum"),
        module("ConcordBytes", ["CConcordChecksum"]),
        module("ConcordText", ["ConcordBytes"]),
        module("ConcordCalendar", ["ConcordText"]),
        module("ConcordModel", ["ConcordBytes", "ConcordText"]),
        module("ConcordAPI", ["ConcordModel", "ConcordBytes", "ConcordText"]),
        module("ConcordRaft", ["ConcordBytes"]),
        module("ConcordState", ["ConcordModel", "ConcordBytes", "ConcordText"]),
        module("ConcordStorage", ["ConcordRaft", "ConcordBytes"]),
        module(
            "ConcordReplica",
            ["ConcordRaft", "ConcordState", "ConcordStorage", "ConcordModel", "ConcordBytes"]),
        module(
            "ConcordBackup",
            ["ConcordReplica", "ConcordState", "ConcordStorage", "ConcordRaft", "ConcordModel", "ConcordBytes"]),
        module(
            "ConcordGateway",
            [
                "ConcordAPI", "ConcordHTTP", "ConcordReplica", "ConcordState", "ConcordRaft", "ConcordModel",
                "ConcordBytes", "ConcordCalendar", "ConcordText",
            ]),
        module("ConcordHTTP", ["ConcordBytes", "ConcordText"]),
        module("ConcordHTTP2", ["CConcordHTTP2", "ConcordBytes"]),
        module(
            "ConcordDNS",
            [
                "ConcordConsul", "ConcordGateway", "ConcordAPI", "ConcordReplica", "ConcordState",
                "ConcordModel", "ConcordBytes", "ConcordText",
            ]),
        module(
            "ConcordZooKeeper",
            [
                "ConcordGateway", "ConcordAPI", "ConcordReplica", "ConcordState", "ConcordRaft", "ConcordModel",
                "ConcordBytes",
            ]),
        module(
            "ConcordEtcd",
            [
                "ConcordGateway", "ConcordAPI", "ConcordHTTP", "ConcordHTTP2", "ConcordBackup", "ConcordReplica",
                "ConcordState", "ConcordRaft", "ConcordModel", "ConcordBytes",
            ]),
        module(
            "ConcordConsul",
            [
                "ConcordGateway", "ConcordAPI", "ConcordHTTP", "ConcordReplica", "ConcordState", "ConcordRaft",
                "ConcordModel", "ConcordBytes", "ConcordText",
            ]),
        module(
            "ConcordFrontEnds",
            ["ConcordEndpoints", "ConcordEtcd", "ConcordZooKeeper", "ConcordConsul", "ConcordGateway"]),
        module("ConcordServiceFiles", ["ConcordConsul", "ConcordAPI", "ConcordModel", "ConcordBytes", "ConcordText"]),
        module(
            "ConcordAgentCore",
            [
                "ConcordServiceFiles", "ConcordConsul", "ConcordGateway", "ConcordAPI", "ConcordHTTP", "ConcordReplica",
                "ConcordModel", "ConcordBytes", "ConcordText",
            ]),
        module("ConcordConsole"),
        module("ConcordKerberos", ["CConcordKerberos", "ConcordZooKeeper"]),
        module("ConcordLinux", ["CConcordLinux", "ConcordCalendar", "ConcordBytes", "ConcordText"]),
        module(
            "ConcordProbe",
            ["ConcordHTTP2", "ConcordLinux", "ConcordAPI", "ConcordModel", "ConcordBytes", "ConcordText"]),
        module(
            "ConcordEndpoints",
            [
                "ConcordGateway", "ConcordAPI", "ConcordHTTP", "ConcordBackup", "ConcordReplica", "ConcordState",
                "ConcordModel", "ConcordBytes", "ConcordConsole", "ConcordCalendar", "ConcordText",
            ]),
        module(
            "ConcordDrivers",
            [
                "ConcordGateway", "ConcordAPI", "ConcordHTTP", "ConcordLinux", "ConcordReplica", "ConcordStorage",
                "ConcordRaft", "ConcordModel", "ConcordBytes", "ConcordText", "ConcordState",
            ]),
        module(
            "ConcordAgent",
            [
                "ConcordDrivers", "ConcordProbe", "ConcordDNS", "ConcordConsul", "ConcordEndpoints", "ConcordGateway",
                "ConcordAPI", "ConcordHTTP", "ConcordLinux", "ConcordReplica", "ConcordModel", "ConcordBytes",
                "ConcordServiceFiles", "ConcordAgentCore", "ConcordText",
            ]),
        module(
            "ConcordServer",
            [
                "ConcordDrivers", "ConcordEndpoints", "ConcordAPI", "ConcordHTTP", "ConcordLinux", "ConcordBackup",
                "ConcordReplica", "ConcordStorage", "ConcordState", "ConcordRaft", "ConcordModel", "ConcordBytes",
                "ConcordCommandLine", "ConcordDNS", "ConcordZooKeeper", "ConcordGateway", "ConcordProbe",
                "CConcordManual", "ConcordEtcd", "ConcordConsul", "ConcordAgent", "ConcordFrontEnds",
                "ConcordCalendar", "ConcordServiceFiles", "ConcordKerberos", "ConcordText", "CConcordZlib",
            ]),
        module(
            "ConcordClient",
            [
                "ConcordAPI", "ConcordModel",
                .target(name: "ConcordHTTP", condition: socketsOnly),
                .target(name: "ConcordLinux", condition: socketsOnly),
                "ConcordBytes", "ConcordText",
            ]),
        module(
            "ConcordTestKit",
            [
                "ConcordClient", "ConcordEndpoints", "ConcordAPI", "ConcordHTTP", "ConcordReplica", "ConcordStorage",
                "ConcordState", "ConcordRaft", "ConcordModel", "ConcordBytes", "CConcordTasks", "ConcordGateway",
                "ConcordCalendar",
            ]),
        module("ConcordCommandLine", ["ConcordText"]),
        module(
            "ConcordCopy",
            [
                "ConcordEtcd", "ConcordZooKeeper", "ConcordConsul", "ConcordServiceFiles", "ConcordHTTP2", "ConcordAPI",
                "ConcordModel", "ConcordBytes", "ConcordText",
            ]),
        module(
            "ConcordTool",
            [
                "ConcordClient", "ConcordBackup", "ConcordAPI", "ConcordModel", "ConcordCommandLine", "CConcordProcess",
                .target(name: "ConcordLinux", condition: socketsOnly),
                "ConcordBytes", "ConcordCalendar",
                .target(name: "ConcordZooKeeper", condition: socketsOnly),
                .target(name: "ConcordKerberos", condition: socketsOnly),
                .target(name: "ConcordCopy", condition: socketsOnly),
                .target(name: "ConcordEtcd", condition: socketsOnly),
                .target(name: "ConcordHTTP2", condition: socketsOnly),
                .target(name: "ConcordProbe", condition: socketsOnly), "ConcordText",
            ]),
        module(
            "ConcordDeploy",
            [
                "ConcordClient", "ConcordAPI", "ConcordModel", "ConcordCommandLine", "ConcordLinux", "ConcordBytes",
                "ConcordText",
            ]),
        module("ConcordLoad", ["ConcordHTTP", "ConcordLinux", "ConcordBytes", "ConcordText"]),
        module(
            "ConcordBench",
            [
                "ConcordLoad", "ConcordClient", "ConcordHTTP", "ConcordLinux", "ConcordCommandLine", "ConcordBytes",
                "ConcordText",
            ]),
        module(
            "ConcordScripted",
            [
                "ConcordGateway", "ConcordReplica", "ConcordStorage", "ConcordState", "ConcordRaft", "ConcordModel",
                "ConcordBytes",
            ]),
        module(
            "ConcordSimulator",
            [
                "ConcordScripted", "ConcordReplica", "ConcordStorage", "ConcordState", "ConcordRaft", "ConcordModel",
                "ConcordBytes", "ConcordChecker", "ConcordBackup", "ConcordGateway", "ConcordEndpoints", "ConcordEtcd",
                "ConcordHTTP", "ConcordHTTP2", "ConcordAPI", "ConcordConsul", "ConcordZooKeeper", "ConcordReference",
                "ConcordFrontEnds", "ConcordClient", "ConcordTestKit",
            ]),
        module("ConcordReference", ["ConcordBytes"]),
        module(
            "ConcordScenarios",
            [
                "ConcordScripted", "ConcordSimulator", "ConcordReference", "ConcordReplica", "ConcordStorage",
                "ConcordState", "ConcordRaft", "ConcordModel", "ConcordBytes", "ConcordBackup", "ConcordGateway",
                "ConcordEndpoints", "ConcordEtcd", "ConcordHTTP", "ConcordHTTP2", "ConcordAPI", "ConcordConsul",
                "ConcordZooKeeper", "ConcordDNS",
            ]),
        module(
            "ConcordFleet",
            [
                "ConcordAgentCore", "ConcordServiceFiles", "ConcordScripted", "ConcordReference",
                "ConcordEndpoints", "ConcordConsul", "ConcordGateway", "ConcordAPI", "ConcordHTTP", "ConcordReplica",
                "ConcordBackup", "ConcordStorage", "ConcordState", "ConcordRaft", "ConcordModel", "ConcordBytes",
                "ConcordCalendar", "ConcordDrivers", "ConcordClient", "ConcordTestKit",
            ]),
        checker("ConcordChecker"),
        checker("ConcordHarness", ["ConcordChecker", "ConcordCommandLine"]),
        checker(
            "ConcordTrials",
            ["ConcordHarness", "ConcordChecker", "ConcordClient", "ConcordCommandLine", "ConcordLinux", "ConcordBytes"]),

        program("concordd", ["ConcordServer", "ConcordDrivers", "ConcordCommandLine", "CConcordAllocator"]),
        program("concord", ["ConcordTool", "ConcordCommandLine"]),
        program("concord-deploy", ["ConcordDeploy", "ConcordCommandLine"]),
        program("concord-bench", ["ConcordBench", "ConcordCommandLine"]),
        program("concord-jepsen", ["ConcordTrials", "ConcordHarness", "ConcordCommandLine"]),
        program(
            "concord-sim",
            [
                "ConcordSimulator", "ConcordScenarios", "ConcordReference", "ConcordLinux", "ConcordCommandLine",
                "ConcordFleet", "CConcordAllocator",
            ]),
        program(
            "concord-work",
            [
                "ConcordEndpoints", "ConcordHTTP", "ConcordReplica", "ConcordStorage", "ConcordState", "ConcordRaft",
                "ConcordModel", "ConcordBytes", "ConcordCommandLine", "ConcordGateway", "ConcordEtcd",
                "CConcordAllocator",
            ]),

        example("scheduler"),
        example("work-queue"),
        example("rate-limiter"),
        example("service"),

        tests("RepositoryTests", ["ConcordEndpoints", "ConcordHTTP"]),
        tests("ConcordBytesTests", ["ConcordBytes"]),
        tests("ConcordTextTests", ["ConcordText", "ConcordBytes"]),
        optimizedTests("ConcordCalendarTests", ["ConcordCalendar", "ConcordLinux", "ConcordBytes"]),
        tests("ConcordModelTests", ["ConcordModel", "ConcordBytes"]),
        tests("ConcordAPITests", ["ConcordAPI", "ConcordModel", "ConcordBytes"]),
        optimizedTests("ConcordRaftTests", ["ConcordRaft", "ConcordBytes"]),
        scenarioTests("ConcordState"),
        optimizedTests(
            "ConcordStorageTests",
            ["ConcordStorage", "ConcordSimulator", "ConcordRaft", "ConcordBytes"]),
        tests(
            "ConcordBackupTests",
            [
                "ConcordBackup", "ConcordSimulator", "ConcordReplica", "ConcordStorage", "ConcordState", "ConcordRaft",
                "ConcordModel", "ConcordBytes",
            ]),
        tests("ConcordHTTPTests", ["ConcordHTTP", "ConcordBytes"]),
        tests("ConcordLinuxTests", ["ConcordLinux", "ConcordBytes"]),
        tests("ConcordProbeTests", ["ConcordProbe", "ConcordLinux", "ConcordAPI", "ConcordModel", "ConcordBytes"]),
        scenarioTests("ConcordReplica"),
        scenarioTests("ConcordEndpoints", ["ConcordConsole", "ConcordReference"]),
        scenarioTests("ConcordGateway"),
        scenarioTests("ConcordEtcd"),
        scenarioTests("ConcordConsul"),
        scenarioTests("ConcordZooKeeper"),
        scenarioTests("ConcordDNS"),
        tests("ConcordDriversTests", ["ConcordDrivers", "ConcordScenarios"]),
        tests("ConcordAgentTests", ["ConcordAgent", "ConcordFleet"]),
        tests("ConcordServerTests", ["ConcordServer"]),
        tests(
            "ConcordSimulatorTests",
            [
                "ConcordScenarios", "ConcordSimulator", "ConcordReplica", "ConcordStorage", "ConcordState",
                "ConcordRaft", "ConcordModel", "ConcordBytes", "ConcordChecker", "CConcordAllocator",
            ]),
        tests(
            "ConcordGoldenTests",
            [
                "ConcordServer", "ConcordDrivers", "ConcordReplica", "ConcordStorage", "ConcordState", "ConcordRaft",
                "ConcordModel", "ConcordBytes",
            ]),
        optimizedTests("ConcordCheckerTests", ["ConcordChecker"]),
        tests("ConcordHarnessTests", ["ConcordHarness", "ConcordChecker", "ConcordCommandLine"]),
        tests(
            "ConcordClientTests",
            [
                "ConcordClient", "ConcordTestKit", "ConcordAPI", "ConcordHTTP", "ConcordScripted", "ConcordEndpoints",
                "ConcordGateway", "ConcordReplica", "ConcordRaft", "ConcordModel", "ConcordBytes",
            ]),
        tests("ConcordTestKitTests", ["ConcordTestKit", "ConcordClient", "ConcordModel"]),
        tests("ConcordSmokeTests", ["ConcordLinux", "ConcordBytes", "concordd", "concord"]),
        tests("ConcordToolTests", ["ConcordTool", "ConcordScripted", "ConcordEndpoints"]),
        tests("ConcordDeployTests", ["ConcordDeploy"]),
        tests("ConcordCopyTests", ["ConcordCopy", "ConcordScripted", "ConcordState"]),
        tests("ConcordCommandLineTests", ["ConcordCommandLine"]),
        tests(
            "ConcordBenchTests",
            ["ConcordBench", "ConcordLoad", "ConcordClient", "ConcordLinux", "ConcordCommandLine", "ConcordBytes"]),
        tests(
            "ConcordSystemTests",
            [
                "ConcordClient", "ConcordTool", "ConcordCommandLine", "ConcordAPI", "ConcordModel", "ConcordHTTP",
                "ConcordLinux", "ConcordBytes", "ConcordHarness", "ConcordTrials", "ConcordChecker", "ConcordZooKeeper",
                "ConcordScripted", "ConcordEndpoints", "ConcordGateway", "ConcordReplica", "ConcordRaft",
            ]),
    ],
    swiftLanguageModes: [.v6]
)

// SwiftPM recompiles a target only if the interface of a direct dependency changes. The layout of a value also follows
// from the indirect ones, and an incremental build that kept code for the old layout would crash.
for target in package.targets {
    func names(_ target: Target) -> [String] {
        target.dependencies.compactMap { if case .byNameItem(let name, nil) = $0 { name } else { nil } }
    }
    var reached = names(target)
    var position = 0
    while position < reached.count {
        let indirect = package.targets.filter { $0.name == reached[position] }.flatMap(names)
        for name in indirect where name.hasPrefix("Concord") && !reached.contains(name) {
            reached.append(name)
            target.dependencies.append(.byName(name: name))
        }
        position += 1
    }
}

/// These tests wait for real sockets and processes, and some measure them, so they run only through `.ci/test`.
let realTimeTests = [
    "ConcordLinuxTests", "ConcordProbeTests", "ConcordToolTests", "ConcordBenchTests", "ConcordSystemTests",
]

// `.ci/test` sets this variable to `all` or to the test targets to build. The programs that no test runs are then left out.
if let names = Context.environment["CONCORD_TEST_TARGET"]?.split(separator: ",").map(String.init) {
    package.targets.removeAll {
        $0.isTest
            ? names != ["all"] && !names.contains($0.name) : $0.name.hasPrefix("example-") || $0.name == "concord-work"
    }
} else {
    package.targets.removeAll { realTimeTests.contains($0.name) }
}

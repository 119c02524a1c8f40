import Testing

/// Enforces the dependencies between modules that docs/architecture.md describes.
@Suite struct ImportTests {
    /// The Concord modules that each module may import.
    static let allowedImports: [String: Set<String>] = [
        "ConcordBytes": ["CConcordChecksum"],
        "ConcordModel": ["ConcordBytes"],
        "ConcordAPI": ["ConcordModel", "ConcordBytes"],
        "ConcordRaft": ["ConcordBytes"],
        "ConcordState": ["ConcordModel", "ConcordBytes"],
        "ConcordStorage": ["ConcordRaft", "ConcordBytes"],
        "ConcordReplica": ["ConcordRaft", "ConcordState", "ConcordStorage", "ConcordModel", "ConcordBytes"],
        "ConcordBackup": [
            "ConcordReplica", "ConcordState", "ConcordStorage", "ConcordRaft", "ConcordModel", "ConcordBytes",
        ],
        "ConcordGateway": ["ConcordReplica", "ConcordState", "ConcordRaft", "ConcordModel", "ConcordBytes"],
        "ConcordHTTP": ["ConcordBytes"],
        "ConcordHTTP2": ["CConcordHTTP2", "ConcordBytes"],
        "ConcordProbe": ["ConcordHTTP2", "ConcordLinux", "ConcordAPI", "ConcordModel", "ConcordBytes"],
        "ConcordDNS": [
            "ConcordConsul", "ConcordEndpoints", "ConcordGateway", "ConcordAPI", "ConcordReplica", "ConcordState",
            "ConcordModel", "ConcordBytes",
        ],
        "ConcordZooKeeper": [
            "ConcordRaft",
            "ConcordGateway", "ConcordAPI", "ConcordReplica", "ConcordState", "ConcordModel", "ConcordBytes",
        ],
        "ConcordLinux": ["CConcordLinux", "ConcordBytes"],
        "ConcordEtcd": [
            "ConcordGateway", "ConcordAPI", "ConcordHTTP", "ConcordHTTP2", "ConcordBackup", "ConcordReplica",
            "ConcordState", "ConcordRaft", "ConcordModel", "ConcordBytes",
        ],
        "ConcordConsul": [
            "ConcordEndpoints", "ConcordGateway", "ConcordAPI", "ConcordHTTP", "ConcordReplica", "ConcordState",
            "ConcordRaft", "ConcordModel", "ConcordBytes",
        ],
        "ConcordConsole": [],
        "ConcordEndpoints": [
            "ConcordGateway", "ConcordAPI", "ConcordHTTP", "ConcordBackup", "ConcordReplica", "ConcordState",
            "ConcordModel", "ConcordBytes", "ConcordConsole",
        ],
        // Client protocols reach the drivers only as a `FrontEnd`.
        "ConcordDrivers": [
            "ConcordGateway", "ConcordAPI", "ConcordHTTP", "ConcordLinux", "ConcordReplica", "ConcordStorage",
            "ConcordRaft", "ConcordModel", "ConcordBytes",
        ],
        "ConcordServer": [
            "ConcordDrivers", "ConcordEndpoints", "ConcordAPI", "ConcordHTTP", "ConcordLinux", "ConcordReplica",
            "ConcordStorage",
            "ConcordState", "ConcordRaft", "ConcordModel", "ConcordBytes", "ConcordCommandLine", "ConcordBackup",
            "ConcordDNS", "ConcordZooKeeper", "ConcordGateway", "ConcordProbe", "CConcordOpenAPI", "ConcordEtcd",
            "ConcordConsul",
        ],
        // HTTP, Linux and Bytes are used only on Linux, with the SocketTransport trait.
        "ConcordClient": ["ConcordAPI", "ConcordModel", "ConcordHTTP", "ConcordLinux", "ConcordBytes"],
        "ConcordTestKit": [
            "ConcordClient", "ConcordEndpoints", "ConcordAPI", "ConcordHTTP", "ConcordReplica", "ConcordStorage",
            "ConcordState", "ConcordRaft", "ConcordModel", "ConcordBytes", "CConcordTasks", "ConcordGateway",
        ],
        "ConcordCommandLine": ["ConcordBytes"],
        "ConcordTool": [
            "ConcordClient", "ConcordBackup", "ConcordAPI", "ConcordModel", "ConcordCommandLine", "CConcordProcess",
            "ConcordLinux", "ConcordBytes", "ConcordZooKeeper", "ConcordProbe",
        ],
        "ConcordLoad": ["ConcordHTTP", "ConcordLinux", "ConcordBytes"],
        "ConcordBench": [
            "ConcordLoad", "ConcordClient", "ConcordHTTP", "ConcordLinux", "ConcordCommandLine", "ConcordBytes",
        ],
        "ConcordSimulator": [
            "ConcordReplica", "ConcordStorage", "ConcordState", "ConcordRaft", "ConcordModel", "ConcordBytes",
            "ConcordChecker", "ConcordBackup", "ConcordGateway", "ConcordEndpoints", "ConcordEtcd", "ConcordHTTP",
            "ConcordHTTP2", "ConcordAPI", "ConcordConsul", "ConcordZooKeeper", "ConcordReference",
        ],
        "ConcordScenarios": [
            "ConcordSimulator", "ConcordReference", "ConcordReplica", "ConcordStorage", "ConcordState", "ConcordRaft",
            "ConcordModel", "ConcordBytes", "ConcordBackup", "ConcordGateway", "ConcordEndpoints", "ConcordEtcd",
            "ConcordHTTP", "ConcordHTTP2", "ConcordAPI", "ConcordConsul", "ConcordZooKeeper", "ConcordDNS",
        ],
        // The model and the checker must not share code, and therefore bugs, with the system they check. The model takes
        // only its random numbers from there.
        "ConcordReference": ["ConcordBytes"],
        "ConcordChecker": [],
        "ConcordHarness": ["ConcordChecker", "ConcordCommandLine"],
        // The trials test the client library against real members.
        "ConcordTrials": ["ConcordHarness", "ConcordChecker", "ConcordClient", "ConcordCommandLine", "ConcordLinux"],
        "concordd": ["ConcordServer", "ConcordDrivers", "ConcordCommandLine", "CConcordAllocator"],
        "concord": ["ConcordTool", "ConcordCommandLine"],
        "concord-bench": ["ConcordBench", "ConcordCommandLine"],
        "concord-jepsen": ["ConcordTrials", "ConcordHarness", "ConcordCommandLine"],
        "concord-sim": [
            "ConcordSimulator", "ConcordScenarios", "ConcordReference", "ConcordLinux", "ConcordCommandLine",
        ],
        "concord-work": [
            "ConcordEndpoints", "ConcordHTTP", "ConcordReplica", "ConcordStorage", "ConcordState", "ConcordRaft",
            "ConcordModel", "ConcordBytes", "ConcordCommandLine", "ConcordGateway", "CConcordAllocator",
        ],
    ]

    /// The system modules that each module may import. Unlisted modules use only the standard library.
    static let allowedSystemImports: [String: Set<String>] = [
        "ConcordAPI": ["FoundationEssentials"],
        "ConcordLinux": ["Glibc", "Synchronization"],
        "ConcordProbe": ["Synchronization"],
        "ConcordDrivers": ["Synchronization"],
        "ConcordServer": ["Synchronization"],
        "ConcordClient": ["Dispatch", "Foundation", "FoundationEssentials", "FoundationNetworking", "Synchronization"],
        "ConcordTestKit": ["Foundation", "Synchronization"],
        "ConcordTool": ["Foundation", "Synchronization"],
        "ConcordLoad": ["Foundation", "Synchronization"],
        "ConcordBench": ["Foundation", "Synchronization"],
        // These provide terminal and file output on every platform that the client library supports.
        "ConcordCommandLine": ["Foundation", "Glibc", "Musl", "Darwin", "Synchronization"],
        "concord": ["Foundation"],
        "concord-bench": ["Foundation"],
        // The harness has its own sockets, signals and threads, to stay independent of the code under test.
        "ConcordHarness": ["Foundation", "Glibc", "Synchronization"],
        "ConcordTrials": ["Foundation", "Glibc", "Synchronization"],
        "concord-jepsen": ["Foundation"],
        "concord-sim": ["Foundation", "Synchronization"],
        "concord-work": ["Foundation"],
    ]

    /// The system modules that each module may import only where the code is not compiled for Linux.
    static let allowedAppleImports: [String: Set<String>] = [
        "ConcordAPI": ["Foundation"], "ConcordClient": ["Security"],
    ]

    @Test func `every module imports only its allowed modules`() {
        expectNone(Repository.product.flatMap(ImportTests.findings))
    }

    @Test func `the package manifest declares exactly the allowed dependencies`() {
        let declared = ImportTests.dependencies(package: Repository.package.lines.joined(separator: " "))
        #expect(declared == ImportTests.allowedImports)
    }

    @Test func `a disallowed import is flagged`() {
        func imports(_ line: String, in target: String) -> Bool {
            ImportTests.findings(SourceText(path: "Sources/Core/\(target)/a.swift", text: line)).isEmpty
        }
        #expect(imports("package import ConcordBytes", in: "ConcordRaft"))
        #expect(!imports("import ConcordModel", in: "ConcordRaft"))
        #expect(!imports("package import ConcordState", in: "ConcordRaft"))
        #expect(!imports("@preconcurrency internal import Foundation", in: "ConcordHTTP"))
        #expect(!imports("import struct Foundation.Data", in: "ConcordAPI"))
        #expect(imports("import FoundationEssentials", in: "ConcordAPI"))
        #expect(imports("#if os(Linux)\n#else\nimport Foundation\n#endif", in: "ConcordAPI"))
        #expect(!imports("    import Glibc", in: "ConcordServer"))
        #expect(!imports("import Synchronization", in: "ConcordReplica"))
        #expect(!imports("import ConcordBytes", in: "ConcordNew"))
        #expect(imports("// import Foundation", in: "ConcordRaft"))
    }

    @Test func `dependencies are parsed from a package manifest`() {
        let package = """
            func module(_ name: String) -> Target { .target(name: name) }
            module("A"), module("B", ["A", .target(name: "C", condition: x)]), program("d", ["B"]), tests("BTests", ["B"])
            """
        #expect(ImportTests.dependencies(package: package) == ["A": [], "B": ["A", "C"], "d": ["B"]])
    }

    static func findings(_ file: SourceText) -> [Finding] {
        let platforms = PortabilityTests.platforms(of: file)
        return file.code.enumerated().compactMap { index, line in
            guard let module = importedModule(line) else { return nil }
            guard let own = allowedImports[file.target] else {
                return Finding(file.path, line: index + 1, "\(file.target) is not in the table of imports")
            }
            if file.path == LanguageTests.handoverFile, module == "Synchronization" { return nil }
            if platforms[index] == .apple, allowedAppleImports[file.target]?.contains(module) == true { return nil }
            guard !own.contains(module), !(allowedSystemImports[file.target] ?? []).contains(module) else { return nil }
            return Finding(file.path, line: index + 1, "\(file.target) may not import \(module)")
        }
    }

    /// The module that a line of code imports.
    static func importedModule(_ line: String) -> String? {
        let tokens = line.tokens
        guard let word = tokens.firstIndex(of: "import") else { return nil }
        let before: Set = [
            "@", "preconcurrency", "_exported", "testable", "public", "package", "internal", "fileprivate", "private",
        ]
        guard tokens[..<word].allSatisfy(before.contains) else { return nil }
        let kinds: Set = ["struct", "class", "enum", "protocol", "func", "var", "let", "typealias"]
        return tokens[(word + 1)...].first { !kinds.contains($0) }
    }

    /// Returns the dependencies of each module and program in a package manifest.
    static func dependencies(package: String) -> [String: Set<String>] {
        var found: [String: Set<String>] = [:]
        let bytes = [UInt8](package.utf8)
        for opening in ["module(", "checker(", "program("] {
            let wanted = [UInt8](opening.utf8)
            for start in bytes.indices where bytes[start...].starts(with: wanted) {
                if start > 0 && (bytes[start - 1].isPartOfName || bytes[..<start].suffix(5).elementsEqual("func ".utf8))
                {
                    continue
                }
                let names = quoted(bytes[(start + wanted.count)...])
                if let name = names.first { found[name] = Set(names.dropFirst()) }
            }
        }
        return found
    }

    /// Returns the string literals before the matching closing parenthesis.
    private static func quoted(_ bytes: ArraySlice<UInt8>) -> [String] {
        var (names, depth) = ([String](), 1)
        var open: [UInt8]?
        for byte in bytes {
            if byte == UInt8(ascii: "\"") {
                if let name = open { names.append(String(decoding: name, as: UTF8.self)) }
                open = open == nil ? [] : nil
            } else if open != nil {
                open?.append(byte)
            } else if byte == UInt8(ascii: "(") {
                depth += 1
            } else if byte == UInt8(ascii: ")") {
                depth -= 1
                if depth == 0 { break }
            }
        }
        return names
    }
}

import Testing

/// Enforces the dependencies between modules that docs/internals/architecture.md describes.
@Suite struct ImportTests {
    /// The Concord modules that each module may import. The compiler would also accept their dependencies.
    static let allowedImports = dependencies(package: Repository.package.lines.joined(separator: " "))

    /// The system modules that each module may import. Unlisted modules use only the standard library.
    static let allowedSystemImports: [String: Set<String>] = [
        "ConcordAPI": ["FoundationEssentials"],
        "ConcordLinux": ["FoundationEssentials", "Glibc", "Synchronization"],
        "ConcordProbe": ["Synchronization"],
        "ConcordDrivers": ["Synchronization"],
        "ConcordServer": ["Synchronization"],
        "ConcordAgent": ["Synchronization"],
        "ConcordClient": ["Dispatch", "Foundation", "FoundationEssentials", "FoundationNetworking", "Synchronization"],
        "ConcordTestKit": ["Foundation", "Synchronization"],
        "ConcordFleet": ["Synchronization"],
        "ConcordSimulator": ["Foundation", "Synchronization"],
        "ConcordTool": ["Foundation", "Synchronization"],
        "ConcordDeploy": ["Foundation"],
        "concord-deploy": ["Foundation"],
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

    /// They would share its bugs. The model takes only its random numbers from there.
    @Test func `the model, the checker and the harness share no logic with the product`() {
        #expect(ImportTests.allowedImports["ConcordReference"] == ["ConcordBytes"])
        #expect(ImportTests.allowedImports["ConcordChecker"] == [])
        #expect(ImportTests.allowedImports["ConcordHarness"] == ["ConcordChecker", "ConcordCommandLine"])
    }

    @Test func `the core knows no protocol, and client protocols reach the drivers only as front ends`() {
        let core = Set(Repository.product.filter { $0.path.hasPrefix("Sources/Core/") }.map(\.target))
        for module in core {
            #expect(ImportTests.allowedImports[module]?.isSubset(of: core.union(["CConcordChecksum"])) == true)
        }
        let protocols = ["ConcordEndpoints", "ConcordDNS", "ConcordZooKeeper", "ConcordEtcd", "ConcordConsul"]
        #expect(ImportTests.allowedImports["ConcordDrivers"]?.isDisjoint(with: protocols) == true)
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
                return Finding(file.path, line: index + 1, "\(file.target) is not in the manifest")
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

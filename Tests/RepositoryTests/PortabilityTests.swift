import Foundation
import Testing

/// Keeps Linux's modules out of what the libraries compile for macOS and iOS. `.ci/check-apple` cannot, because it
/// builds on these modules.
@Suite struct PortabilityTests {
    enum Platform { case linux, apple }

    static let linuxModules: Set = [
        "ConcordLinux", "CConcordLinux", "Glibc", "Musl", "FoundationEssentials", "FoundationNetworking",
    ]

    /// The two libraries, and the modules that they can reach on every platform.
    static let portableModules: Set<String> = {
        var found: Set<String> = []
        var open = ["ConcordClient", "ConcordTestKit"]
        while let module = open.popLast() {
            guard !linuxModules.contains(module), found.insert(module).inserted else { continue }
            open += ImportTests.allowedImports[module] ?? []
        }
        return found
    }()

    @Test func `the libraries import Linux's modules only on Linux`() {
        expectNone(Repository.product.flatMap(PortabilityTests.findings))
    }

    @Test func `an import of a Linux module that other platforms would compile is flagged`() {
        func isFlagged(_ lines: String..., in target: String = "ConcordAPI") -> Bool {
            let file = SourceText(path: "Sources/Core/\(target)/a.swift", text: lines.joined(separator: "\n"))
            return !PortabilityTests.findings(file).isEmpty
        }
        #expect(isFlagged("import FoundationEssentials"))
        #expect(isFlagged("import Glibc", in: "ConcordRaft"))
        #expect(!isFlagged("import Glibc", in: "ConcordHarness"))
        #expect(isFlagged("#if SocketTransport", "import ConcordLinux"))
        #expect(isFlagged("#if A || B && os(Linux)", "import ConcordLinux"))
        #expect(isFlagged("#if !os(Linux)", "import Glibc"))
        #expect(isFlagged("#if os(Linux)", "#else", "import Glibc"))
        #expect(isFlagged("#if os(Linux)", "#elseif A", "import Glibc"))
        #expect(isFlagged("#if os(Linux)", "#endif", "import Glibc"))
        #expect(!isFlagged("#if SocketTransport && os(Linux)", "#if A", "#endif", "import ConcordLinux"))
        #expect(!isFlagged("#if A", "    #if canImport(FoundationNetworking)", "import FoundationNetworking"))
    }

    static func findings(_ file: SourceText) -> [Finding] {
        guard portableModules.contains(file.target) else { return [] }
        return platforms(of: file).enumerated().compactMap { index, platform in
            guard platform != .linux, let module = ImportTests.importedModule(file.code[index]),
                linuxModules.contains(module)
            else { return nil }
            return Finding(file.path, line: index + 1, "\(module) must be imported inside #if os(Linux)")
        }
    }

    /// Returns for each line the only platform that compiles it, or `nil` if the conditions allow both.
    static func platforms(of file: SourceText) -> [Platform?] {
        guard file.text.containsBytes(of: "#if") else { return file.code.map { _ in nil } }
        var branches: [(condition: String, platform: Platform?)] = []
        return file.code.map { line in
            let words = line.split(separator: " ")
            let condition = words.dropFirst().joined()
            switch words.first {
            case "#if": branches.append((condition, platform(requiredBy: condition)))
            case "#elseif", "#else":
                let isPastLinux = branches.popLast()?.condition == "os(Linux)"
                branches.append((condition, isPastLinux ? .apple : platform(requiredBy: condition)))
            case "#endif": _ = branches.popLast()
            default: break
            }
            return branches.compactMap(\.platform).first
        }
    }

    private static func platform(requiredBy condition: String) -> Platform? {
        guard !condition.contains("||") else { return nil }
        let terms = Set(condition.components(separatedBy: "&&"))
        if terms.contains("canImport(Security)") { return .apple }
        return terms.isDisjoint(with: ["os(Linux)"] + linuxModules.map { "canImport(\($0))" }) ? nil : .linux
    }
}

import ConcordCommandLine
import ConcordLinux
import Foundation

/// A step that has failed, or a plan's refusal.
struct DeployFailure: Error {
    /// The text for standard error. It is empty if a program has already said why.
    var text = ""
    var code: Int32 = 1
}

extension DeployFailure {
    init(_ message: String) { self.init(text: "concord-deploy: \(message)\n") }

    init(_ stop: DeployStop) {
        switch stop {
        case .refused(let reason), .notYet(let reason): self.init(reason)
        case .refusedFor(let name, let reason): self.init(text: "\(name): \(reason)\n")
        case .needs: preconditionFailure("a question is answered, and is no failure")
        }
    }
}

/// The working directory, and the programs of this machine.
struct Workstation: Sendable {
    enum Input {
        case nothing
        case bytes([UInt8])
        case file(String)
    }

    /// Which streams of a program are collected instead of shown.
    enum Capture {
        case nothing
        case output
        case both
    }

    private let environment: [String: String]

    init(environment: [String: String]) {
        // The caller's shell may have been set up for another cluster.
        self.environment = environment.filter { !$0.key.hasPrefix("CONCORD_") }
    }

    // MARK: Files

    func readDirectory() throws(DeployFailure) -> AdminDirectory {
        var directory = AdminDirectory(path: FileManager.default.currentDirectoryPath)
        do throws(SystemError) {
            var paths = try Directory(".").list()
            for name in paths where name.hasSuffix(".env") {
                let folder = "pki/members/\(name.dropLast(".env".count))"
                paths += try list(folder).map { "\(folder)/\($0)" }
            }
            for folder in ["pki", "pki/next"] { paths += try list(folder).map { "\(folder)/\($0)" } }
            for client in try list("pki/clients") {
                paths += ((try? list("pki/clients/\(client)")) ?? []).map { "pki/clients/\(client)/\($0)" }
            }
            for path in paths where !Descriptor.isSpecialFile(path) {
                directory.files[path] = AdminDirectory.isRead(path) ? try read(path) : []
            }
        } catch {
            throw DeployFailure("\(error)")
        }
        return directory
    }

    private func list(_ folder: String) throws(SystemError) -> [String] {
        do throws(SystemError) {
            return try Directory(folder).list()
        } catch {
            guard error.isNotFound else { throw error }
            return []
        }
    }

    func read(_ path: String) throws(SystemError) -> [UInt8] {
        guard AdminDirectory.isEdited(path) else {
            return try TextFile.undecoded(path, bytesMax: DeployLimits.fileBytesMax)
        }
        return Array(try TextFile.read(path, bytesMax: DeployLimits.fileBytesMax).utf8)
    }

    private func contents(of file: borrowing Descriptor, named name: String) throws(SystemError) -> [UInt8] {
        var bytes: [UInt8] = []
        while bytes.count <= DeployLimits.fileBytesMax {
            let part = try file.read(count: 1 << 16)
            if part.isEmpty { return bytes }
            bytes += part
        }
        throw SystemError(operation: "read \(name)", text: "it is larger than 1 MiB")
    }

    /// Replaces a file in one step. It is private from its creation, whatever the umask.
    func write(_ path: String, _ bytes: [UInt8]) throws(DeployFailure) {
        if let end = path.lastIndex(of: "/") {
            do throws(SystemError) {
                for parent in try Directory.create(String(path[..<end])) { try Directory(parent).synchronize() }
            } catch {
                throw DeployFailure("\(error)")
            }
        }
        var file: AtomicFile?
        do throws(AtomicFile.Failure) {
            file = try AtomicFile(for: path)
            try file?.append(bytes)
            try file?.place(replacing: true)
        } catch {
            file?.discard()
            throw DeployFailure("cannot write \(path): \(error)")
        }
    }

    // MARK: Programs

    /// Looks beside this program first, so that the parts of one release stay together.
    func path(of program: String) -> String? {
        let own = URL(fileURLWithPath: ProcessEnvironment.executablePath).deletingLastPathComponent().path
        let search = environment["PATH", default: "/usr/bin:/bin"].split(separator: ":").map(String.init)
        return ((program.hasPrefix("concord") ? [own] : []) + search).map { "\($0)/\(program)" }
            .first { FileManager.default.isExecutableFile(atPath: $0) }
    }

    /// Runs a program to its end.
    ///
    /// Its streams are private files without a name. A pipe would stay open for as long as an SSH master lives.
    func run(
        _ program: String, _ arguments: [String], variables: [String: String] = [:], input: Input = .nothing,
        capturing capture: Capture
    ) throws(DeployFailure) -> (code: Int32, output: String) {
        guard let path = path(of: program) else { throw DeployFailure("\(program) is not installed") }
        do throws(SystemError) {
            let source = try open(input)
            let sink = try UnnamedFile()
            let standard = ChildProcess.StandardIO(
                input: source.number, output: capture == .nothing ? 1 : sink.writer.number,
                error: capture == .both ? sink.writer.number : 2, sharesTerminal: true)
            let entries = environment.merging(variables) { $1 }.map { "\($0.key)=\($0.value)" }
            let child = try ChildProcess(path: path, arguments: arguments, environment: entries, standard: standard)
            var code: Int32?
            while code == nil {
                switch child.wait(milliseconds: 1000) {
                case .exited(let exit): code = exit
                case .killed(let signal): code = 128 + signal
                case nil: break
                }
            }
            let output = try contents(of: sink.reader, named: "the output of \(program)")
            return (code ?? 1, String(decoding: output, as: UTF8.self))
        } catch {
            throw DeployFailure("\(error)")
        }
    }

    private func open(_ input: Input) throws(SystemError) -> Descriptor {
        switch input {
        case .nothing: return try Descriptor.reading("/dev/null")
        case .file(let path): return try Descriptor.reading(path)
        case .bytes(let bytes):
            let file = try UnnamedFile()
            try file.writer.writeAll(bytes)
            return file.reader
        }
    }
}

/// An empty file in the working directory that only this user can open, and that vanishes with its descriptors.
private struct UnnamedFile: ~Copyable {
    let writer: Descriptor
    let reader: Descriptor

    init() throws(SystemError) {
        let name = ".deploy.\(SystemRandom.uint128())"
        let writer = try Descriptor.appending(name)
        let reader = try Descriptor.reading(name)
        try Directory(".").remove(name)
        self.writer = writer
        self.reader = reader
    }
}

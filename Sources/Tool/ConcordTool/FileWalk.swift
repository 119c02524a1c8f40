import ConcordAPI
import ConcordCommandLine
import Foundation

/// Walks a directory tree in name order for an import. Follows symbolic links, but skips any that form a cycle.
struct FileWalk {
    enum Item: Equatable {
        /// A regular file and the path of its destination node.
        case file(file: String, node: String)
        case directory(node: String)
        case skipped(file: String, reason: String)
    }

    private struct Level {
        let directory: String
        /// The path with symlinks resolved, used to detect cycles.
        let realDirectory: String
        let node: String
        var names: ArraySlice<String>
    }

    private var levels: [Level] = []
    private var pending: Item?

    /// - Throws: if `directory` cannot be listed.
    init(directory: String, node: String) throws {
        let real = FileWalk.real(directory)
        levels = [
            Level(directory: directory, realDirectory: real, node: node, names: try FileWalk.names(in: real)[...])
        ]
        if node != "/" { pending = .directory(node: node) }
    }

    /// Returns the next item. A directory precedes its contents.
    mutating func next() -> Item? {
        if let item = pending.take() { return item }
        while !levels.isEmpty {
            let top = levels.count - 1
            guard let name = levels[top].names.popFirst() else {
                levels.removeLast()
                continue
            }
            return visit(name, in: levels[top])
        }
        return nil
    }

    private mutating func visit(_ name: String, in level: Level) -> Item {
        let file = "\(level.directory)/\(name)"
        let node = destination(of: name, in: level)
        // Foundation replaces invalid UTF-8 with U+FFFD and then cannot open the file by that name.
        if name.unicodeScalars.contains("\u{FFFD}") {
            return .skipped(file: file, reason: "its name is not valid UTF-8")
        }
        do {
            _ = try NodePath(node)
        } catch {
            return .skipped(file: file, reason: error.detail)
        }
        let (real, kind) = FileWalk.resolve(name, in: level)
        switch kind {
        case nil, .link: return .skipped(file: file, reason: "it cannot be examined, or it is a dangling link")
        case .regular where node == "/": return .skipped(file: file, reason: "the root cannot have a value")
        case .regular: return .file(file: real, node: node)
        case .directory: return enter(file, real, node)
        case .other: return .skipped(file: file, reason: "it is neither a file nor a directory")
        }
    }

    /// Follows a directory entry if it is a link.
    private static func resolve(_ name: String, in level: Level) -> (real: String, kind: AtomicFile.Kind?) {
        let path = Tool.child(of: level.realDirectory, name)
        let kind = AtomicFile.kind(of: path)
        guard kind == .link else { return (path, kind) }
        let target = real(path)
        return (target, AtomicFile.kind(of: target))
    }

    /// Returns the node for a directory entry. The value files of an export belong to their directory's node.
    private func destination(of name: String, in level: Level) -> String {
        func isDirectory(_ name: String) -> Bool { FileWalk.resolve(name, in: level).kind == .directory }
        if let owner = Tool.owner(ofValueFile: name), !isDirectory(name) {
            if owner.isEmpty, levels.count == 1 { return level.node }
            if !["", ".", ".."].contains(owner), isDirectory(owner) { return Tool.child(of: level.node, owner) }
        }
        return Tool.child(of: level.node, name)
    }

    private mutating func enter(_ directory: String, _ real: String, _ node: String) -> Item {
        if levels.contains(where: { $0.realDirectory == real }) {
            return .skipped(file: directory, reason: "it is a link to one of its own parent directories")
        }
        do {
            let names = try FileWalk.names(in: real)
            levels.append(Level(directory: directory, realDirectory: real, node: node, names: names[...]))
            return .directory(node: node)
        } catch {
            return .skipped(file: directory, reason: Tool.reason(error))
        }
    }

    private static func names(in directory: String) throws -> [String] {
        var names = try FileManager.default.contentsOfDirectory(atPath: directory)
        // Kubernetes keeps the files of a ConfigMap or Secret in `..TIMESTAMP`, to which `..data` leads. Each key is a
        // link into that, and no key may begin with two dots.
        if (try? FileManager.default.destinationOfSymbolicLink(atPath: directory + "/..data"))?.hasPrefix("..") == true
        {
            names.removeAll { $0.hasPrefix("..") }
        }
        return names.sorted { $0.utf8.lexicographicallyPrecedes($1.utf8) }
    }

    private static func real(_ path: String) -> String {
        URL(fileURLWithPath: path).resolvingSymlinksInPath().path
    }
}

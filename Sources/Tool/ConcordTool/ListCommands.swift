import ConcordAPI
import ConcordBytes
import ConcordClient
import ConcordCommandLine

extension Tool {
    private var root: String { parsed[ToolDeclaration.rootedPath] ?? "/" }

    func list() async throws(ConcordError) -> ExitCode {
        if isJSON { return try await printListing(recursive: false) }
        guard parsed[ToolDeclaration.long] else {
            var lines = ""
            try await forEachPage(recursive: false) { page in
                for node in page.nodes { lines += Tool.sanitized(Tool.name(of: node.path)) + "\n" }
            }
            console.write([UInt8](lines.utf8))
            return .success
        }
        var table = TextTable([
            ("NAME", .left), ("KIND", .left), ("REVISION", .right), ("CREATED", .right), ("VERSION", .right),
            ("CHILDREN", .right),
        ])
        try await forEachPage(recursive: false) { page in
            for node in page.nodes {
                table.append([
                    Tool.sanitized(Tool.name(of: node.path)), Tool.kind(of: node), "\(node.revision)",
                    "\(node.createRevision)", "\(node.version)", "\(node.childrenCount)",
                ])
            }
        }
        console.write([UInt8](table.text(console.style).utf8))
        return .success
    }

    /// The names of each node's children, by the bytes of its path. As strings, two spellings of `é` would be equal.
    private typealias Branches = [[UInt8]: [(name: String, hasChildren: Bool)]]

    func tree() async throws(ConcordError) -> ExitCode {
        if isJSON { return try await printListing(recursive: true) }
        var branches = Branches()
        try await forEachPage(recursive: true) { page in
            for node in page.nodes {
                let path = [UInt8](node.path.utf8)
                let slash = path.lastIndex(of: UInt8(ascii: "/")) ?? 0
                let name = String(decoding: path.dropFirst(slash + 1), as: UTF8.self)
                branches[Array(path[..<slash]), default: []].append((name, node.childrenCount > 0))
            }
        }
        var lines = Tool.sanitized(root) + "\n"
        Tool.draw(branches, of: root == "/" ? [] : [UInt8](root.utf8), indent: "", into: &lines)
        console.write([UInt8](lines.utf8))
        return .success
    }

    /// Draws a subtree. Recursion is bounded by the maximum path depth of 64.
    private static func draw(_ branches: Branches, of path: [UInt8], indent: String, into lines: inout String) {
        let children = branches[path] ?? []
        for (index, child) in children.enumerated() {
            let isLast = index == children.count - 1
            lines += indent
            lines += isLast ? "└── " : "├── "
            lines += sanitized(child.name)
            lines += "\n"
            guard child.hasChildren else { continue }
            draw(branches, of: path + "/\(child.name)".utf8, indent: indent + (isLast ? "    " : "│   "), into: &lines)
        }
    }

    private func forEachPage(recursive: Bool, _ take: (NodePage) -> Void) async throws(ConcordError) {
        let options = ListOptions(recursive: recursive, revision: atRevision, consistency: consistency)
        try await forEachPage(of: root, options) { page in
            take(page)
            return true
        }
    }

    /// Lists `path` for as long as `take` returns true.
    func forEachPage(of path: String, _ options: ListOptions, _ take: (NodePage) async -> Bool)
        async throws(ConcordError)
    {
        var page = try await client.listPage(path, options)
        while await take(page), let cursor = page.next {
            page = try await client.listPage(path, options, cursor: cursor)
        }
    }

    /// Prints nothing unless all pages have arrived.
    private func printListing(recursive: Bool) async throws(ConcordError) -> ExitCode {
        var parts: [[UInt8]] = []
        var revision: UInt64 = 0
        try await forEachPage(recursive: recursive) { page in
            revision = page.revision
            var writer = ByteWriter(capacity: 200 * page.nodes.count)
            for node in page.nodes {
                if !parts.isEmpty || !writer.bytes.isEmpty { writer.writeRaw(",") }
                writer.writeListed(node)
            }
            if !page.nodes.isEmpty { parts.append(writer.bytes) }
        }
        console.write([UInt8](#"{"nodes":["#.utf8))
        parts.forEach(console.write)
        console.print(#"],"path":\#(ToolJSON.text(of: root)),"revision":\#(revision)}"#)
        return .success
    }

    /// Returns the kind as one word, with its time if it has one: `container`, `container:10s` or `ttl:30s`.
    private static func kind(of node: ConcordNode) -> String {
        guard let ttl = node.ttl, ttl > .zero else { return node.kind }
        return "\(node.kind):\(DurationText.text(milliseconds: UInt64(clamping: ttl.wholeMilliseconds)))"
    }

    static func name(of path: String) -> String {
        guard let slash = path.utf8.lastIndex(of: UInt8(ascii: "/")) else { return path }
        return String(decoding: path.utf8[slash...].dropFirst(), as: UTF8.self)
    }

    static func parent(of path: String) -> String {
        guard let slash = path.utf8.lastIndex(of: UInt8(ascii: "/")), slash != path.startIndex else { return "/" }
        return String(decoding: path.utf8[..<slash], as: UTF8.self)
    }

    /// Replaces control and bidirectional formatting characters, so that a name is safe to print to a terminal.
    package static func sanitized(_ name: String) -> String {
        if name.utf8.allSatisfy({ (0x20..<0x7F).contains($0) }) { return name }
        var sanitized = ""
        for scalar in name.unicodeScalars {
            let isControl = scalar.properties.generalCategory == .control || scalar.properties.isBidiControl
            sanitized.unicodeScalars.append(isControl ? "\u{FFFD}" : scalar)
        }
        return sanitized
    }
}

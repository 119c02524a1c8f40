import ConcordAPI
import ConcordClient
package import ConcordCommandLine
import ConcordModel

/// The command line of `concord`.
package enum ToolDeclaration {
    static let endpoints = Flag(
        "endpoints", short: "e", environment: "CONCORD_ENDPOINTS",
        .list(
            of: ValueParser(
                placeholder: "URL",
                expectation:
                    "HOST:PORT, a URL such as http://127.0.0.1:7400, or https://example.com/concord for a proxy"
            ) { ConcordEndpoint(setting: $0, usesTLS: false) == nil ? nil : $0 }),
        default: ConcordEndpoint.localCluster,
        help: "Members as URLs or HOST:PORT, tried in order until one responds. On a member, /etc/concord/concord.env "
            + "sets the default.")
    static let timeout = OptionalFlag(
        "timeout", environment: "CONCORD_TIMEOUT", .duration(in: .milliseconds(1)...(.seconds(60))),
        help: "Time limit per request, with retries. Defaults to 10s; 30s for snapshot; 60s for import and export.")
    static let json = Switch("json", help: "Print the output as JSON.")

    static let path = Argument("PATH", .text.named("PATH"), help: "The node's path, such as /a/b, or / for the root.")
    static let value = OptionalArgument(
        "VALUE", .anyText,
        help: "The value, '-' for standard input, or '@FILE' for a file. Omit it to create a node without a value.")
    static let rootedPath = OptionalArgument("PATH", .text, help: "The node to list. Defaults to /.")
    static let directory = Argument("DIR", .path("DIR"), help: "The local directory.")

    static let raw = Switch("raw", short: "r", help: "Print the value's exact bytes, even on a terminal.")
    static let showRevision = Switch("revision", help: "Print the node's revision instead of its value.")
    static let at = OptionalFlag(
        "at", .integer(in: 1...Int.max, "REVISION"), help: "Read the state as of this revision.")
    static let local = Switch("local", help: "Read the contacted member's local state, which may be stale.")
    static let ifMatch = OptionalFlag(
        "if-match", .list(of: .integer(in: 0...Int.max, "REVISION")),
        help: "Fail unless the node was last modified at one of these revisions.")
    static let fencingTokens = OptionalFlag(
        "fencing-token", .list(of: .fencingToken),
        help: "Fencing tokens for writing to a guarded path. Sent automatically under 'concord lock'.")
    static let create = Switch("create", help: "Fail if the node already exists.")
    static let noValue = Switch("no-value", help: "Erase the node's value, but keep the node and its children.")
    static let parents = Switch("parents", short: "p", help: "Create missing parents as nodes without a value.")
    static let nodeTTL = OptionalFlag(
        "ttl", .duration(in: .zero ... .milliseconds(ModelLimits.nodeTTLMillisecondsMax)),
        help: "Remove the node once it has had no children and no write for this long.")
    static let container = Switch(
        "container", help: "Remove the node with its last child or, with --ttl, that much later.")
    static let persistent = Switch("persistent", help: "Make a container, TTL node or ephemeral node persistent.")
    static let recursive = Switch("recursive", short: "r", help: "Delete the whole subtree.")
    static let long = Switch("long", short: "l", help: "Show each node's kind, revision, version and child count.")
    static let inFlight = Flag(
        "in-flight", short: "n", .integer(in: 1...1000), default: "32", help: "Maximum number of concurrent requests.")
    static let batch = Flag(
        "batch", .integer(in: 1...1000), default: "500", help: "Maximum number of files in one transaction.")
    static let progress = Flag(
        "progress", .choice(of: ["auto", "line", "lines", "none"]), default: "auto",
        help: "How to report progress on standard error: 'line' updates one line in place, 'lines' prints lines "
            + "such as 'imported 500', and 'auto' means 'line' on a terminal and 'none' otherwise.")
    static let progressEvery = Flag(
        "progress-every", .integer(in: 1...Int.max), default: "100",
        help: "With --progress lines, print a line every N files or nodes.")

    static let memberID = Argument("ID", .text.named("ID"), help: "The new member's id, as shown in its log.")
    static let memberName = Argument("NAME", .text.named("NAME"), help: "The new member's name.")
    static let peer = Argument("PEER", .hostPort(), help: "The new member's peer address, as HOST:PORT.")
    static let memberToChange = Argument(
        "MEMBER", .text.named("MEMBER"), help: "The member's id, or its name if unique.")
    static let priority = Argument(
        "PRIORITY", .integer(in: 0...100), help: "From 0, to lead only if nobody else can, to 100. The default is 50.")
    static let wait = Switch(
        "wait", short: "w",
        help: "Wait for the change to finish, showing its progress. Fail if another client cancels it.")

    /// The program and its commands.
    package static let program = CommandDeclaration(
        "concord",
        summary: "The command-line client for a Concord cluster.",
        discussion: """
            Exit codes: 0 success; 1 not found, or another failure; 2 usage error; 3 partial success, with the \
            skipped items listed on standard error; 4 cluster unavailable; 5 cluster out of space; 6 output \
            cannot be written. Automatic retries do not apply a write twice.

            A node is an entry in the tree of keys, and a member is a server. An access token identifies a \
            client, and a fencing token numbers a grant of a lock. A guard ties nodes to a lock.
            """,
        version: Release.version,
        flags: [endpoints, timeout, json, caFile, certificateFile, keyFile, AccessDeclaration.tokenFile],
        examples: [
            .init("put /greeting hello", "Write a value"),
            .init("get /greeting", "Read it"),
            .init("--endpoints http://10.0.0.1:7400,http://10.0.0.2:7400 status", "Check a remote cluster"),
        ],
        subcommands: [
            get, put, remove, list, tree, transaction, history, diff, undoChanges, topic, watch, lock, locks, schedules,
            elect, semaphore, guardPath, guards, lease, service, machines, status, doctor, top, usage, quota, settings,
            member, leader, snapshot, importFiles, importEtcd, importZooKeeper, importConsul, exportFiles, exportEtcd,
            exportZooKeeper, exportConsul, moves, tls, KubernetesDeclaration.command,
            AccessDeclaration.token, AccessDeclaration.role, LoginRuleDeclaration.command, completion,
        ],
        advice: [
            "set": "put", "create": "put", "write": "put", "del": "rm", "delete": "rm", "remove": "rm", "list": "ls",
            "cat": "get", "read": "get", "revert": "undo", "rollback": "undo",
        ].mapValues { "did you mean '\($0)'?" })

    private static let get = CommandDeclaration(
        "get", summary: "Prints the value of a node.",
        discussion: "Adds a missing trailing newline only on a terminal. Reads are linearizable by default.",
        arguments: [path], flags: [raw, showRevision, at, local],
        examples: [
            .init("get /config/db", "Print a value"),
            .init("get /config/db > db.conf", "Save it byte for byte"),
            .init("get /config/db --revision", "Print its revision, for --if-match"),
            .init("get /config/db --at 41 --json", "Print the whole node as it was at revision 41"),
        ])

    private static let put = CommandDeclaration(
        "put", summary: "Creates a node or replaces its value.",
        discussion: "Without --ttl, --container or --persistent, a node keeps its kind, and its TTL starts again.",
        arguments: [path, value],
        flags: [ifMatch, create, noValue, parents, nodeTTL, container, persistent, fencingTokens],
        examples: [
            .init("put /config/db host=a", "Write a string"),
            .init("put /config/db @db.conf --parents", "Write a file's contents, creating /config if needed"),
            .init("put /config/db - < db.conf", "Read the value from standard input"),
            .init("put /offset -- -1", "Write a value that begins with a dash"),
            .init("put /leader me --create", "Write only if the node does not exist"),
            .init("put /config/db host=b --if-match 42", "Write only if the node is still at revision 42"),
            .init("put /results/7 done --ttl 1h", "Write a node that is removed after an hour"),
            .init("put /jobs --container", "Create a node that is removed with its last child"),
            .init("put /billing/7 paid --fencing-token 500@/billing", "Write to a guarded path with fencing token 500"),
        ])

    private static let remove = CommandDeclaration(
        "rm", summary: "Deletes a node.",
        discussion: """
            A subtree is deleted atomically if it fits into one revision (10,000 nodes by default). A larger one is \
            deleted in batches, leaves first. With -r, standard error says how many nodes went, and how 'concord undo' \
            brings them back.
            """,
        arguments: [path], flags: [recursive, ifMatch, fencingTokens],
        examples: [
            .init("rm /config/db", "Delete a node that has no children"),
            .init("rm -r /config", "Delete a node and everything below it"),
        ])

    private static let list = CommandDeclaration(
        "ls", summary: "Lists the children of a node.",
        arguments: [rootedPath], flags: [long, at, local],
        examples: [
            .init("ls", "List the children of the root"),
            .init("ls -l /config", "List with revisions"),
        ])

    private static let tree = CommandDeclaration(
        "tree", summary: "Shows a node and everything below it.",
        arguments: [rootedPath], flags: [at, local],
        examples: [.init("tree /config", "Show a subtree"), .init("tree --json", "Show everything, as JSON")])

    private static let status = CommandDeclaration(
        "status", summary: "Shows each member's role, health and replication progress.",
        discussion: """
            If there is no leader, shows each member's own status and exits with 1. TERM is a member's current \
            Raft term, and EPOCH the term of the last entry that it has applied.
            """,
        examples: [.init("status", "Show the cluster"), .init("status --json", "Print the result as JSON")])

    private static let member = CommandDeclaration(
        "member", summary: "Shows and changes the cluster's membership.",
        discussion: """
            New members first catch up as non-voting learners. The old and new voters then commit the change by joint \
            consensus. Only one change runs at a time, and it can be cancelled until joint consensus begins. The usual \
            way to add a member is to start it with: concordd serve --name d --join URL
            """,
        examples: [
            .init("member list", "Show the members and any change in progress"),
            .init("member remove c --wait", "Remove a member, and wait until that is done"),
        ],
        subcommands: [
            CommandDeclaration(
                "list", summary: "Shows the members and any change in progress.",
                examples: [.init("member list --json", "Print the result as JSON")]),
            CommandDeclaration(
                "add", summary: "Adds a running member that is waiting to join.",
                arguments: [memberID, memberName, peer], flags: [wait],
                examples: [
                    .init(
                        "member add 0f1e2d3c4b5a69788796a5b4c3d2e1f0 d 10.0.0.4:7401 --wait",
                        "Add a member manually, instead of through 'concordd serve --join'")
                ]),
            CommandDeclaration(
                "remove", summary: "Removes a member. Its id can never be reused.",
                arguments: [memberToChange], flags: [wait],
                examples: [
                    .init("member remove c", "Remove member c"),
                    .init("member remove c -w", "Remove it and wait for completion"),
                ]),
            CommandDeclaration(
                "promote", summary: "Makes an observer a voter, once it has caught up.",
                arguments: [memberToChange], flags: [wait],
                examples: [.init("member promote d --wait", "Give d a vote")]),
            CommandDeclaration(
                "demote", summary: "Makes a voter an observer, which serves clients but does not vote.",
                arguments: [memberToChange], flags: [wait],
                examples: [.init("member demote d --wait", "Take d's vote")]),
            CommandDeclaration(
                "priority",
                summary: "Sets a member's priority. The leader hands over to a healthy voter with a higher one.",
                arguments: [memberToChange, priority],
                examples: [.init("member priority c 0", "Let c lead only if nobody else can")]),
            CommandDeclaration(
                "cancel", summary: "Cancels the membership change in progress.", flags: [wait],
                examples: [.init("member cancel", "Cancel while new members are still catching up")]),
        ])

    private static let importFiles = CommandDeclaration(
        "import", summary: "Imports a directory tree as nodes below a path.",
        discussion: """
            Each file becomes a node with the file's contents, and each directory a node without a value. Symbolic \
            links are followed unless they form a cycle. Files that have an invalid name, are too large or cannot be \
            read are reported and skipped, and the exit code is 3. If a member fails, the import continues on another \
            without writing a file twice. As in an export, a file NAME.value next to a directory NAME holds the \
            value of NAME, and DIR/.value holds the value of PATH. A node that already has its file's contents is not \
            written again.
            """,
        arguments: [directory, path], flags: [inFlight, batch, progress, progressEvery],
        examples: [
            .init("import ./config /config", "Import a directory"),
            .init("import /usr/share/zoneinfo /zones --in-flight 64", "Use 64 concurrent requests"),
            .init("import ./config /config --progress lines --progress-every 500", "Print progress every 500 files"),
        ])

    private static let exportFiles = CommandDeclaration(
        "export", summary: "Exports the nodes below a path as files in a directory.",
        discussion: """
            All nodes are read at the same revision. A node without a value becomes a directory. A node NAME with both \
            a value and children becomes a directory NAME and a file NAME.value. The value of PATH itself goes to \
            DIR/.value. Nodes that cannot be exported are reported and skipped, and the exit code is 3. DIR is created \
            if needed and must be empty. Each file is written atomically.
            """,
        arguments: [path, directory], flags: [inFlight, progress, progressEvery],
        examples: [.init("export /config ./copy", "Export a subtree")])
}

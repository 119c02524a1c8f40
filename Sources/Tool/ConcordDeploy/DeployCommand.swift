package import ConcordCommandLine

/// The command line of `concord-deploy`.
package enum DeployCommand {
    private static let names = RepeatedArgument("NAME", isRequired: false, help: "The members; by default all.")
    private static let name = Argument("NAME", .text, help: "The member.")
    private static let founders = RepeatedArgument("NAME=ADDRESS", isRequired: true, help: "The first members.")
    private static let moves = RepeatedArgument("NAME=ADDRESS", isRequired: true, help: "The new addresses.")
    private static let machines = RepeatedArgument("MACHINE", isRequired: true, help: "The names for ssh.")
    private static let agents = RepeatedArgument("MACHINE", isRequired: false, help: "The machines with agents.")
    private static let step = Argument(
        "STEP",
        ValueParser(placeholder: "STEP", expectation: "add, switch, drop or reset") { AuthorityStep(rawValue: $0) },
        help: "First add, then switch, then drop. Expired authorities need reset.")
    private static let entry = Argument("NAME=ADDRESS", .text, help: "The member's name and IP address.")
    private static let assignments = RepeatedArgument(
        "VARIABLE=VALUE", isRequired: true, help: "An empty value removes the variable.")
    private static let device = Argument("DEVICE", .path(), help: "The device or image on each machine.")
    private static let cleared = OptionalArgument("NAME", .text, help: "A member that was removed.")
    private static let backup = OptionalArgument("FILE", .path(), help: "The backup.")
    private static let target = Argument("DIR", .text, help: "A directory on a share that the machine has mounted.")
    private static let recipient = OptionalArgument("RECIPIENT", .text, help: "The public key of age to encrypt for.")

    private static let force = Switch("force", help: "Install files that would be refused.")
    private static let forceSwitch = Switch(
        "force", help: "Go on although some agents or members are left out, or reset sound authorities.")
    private static let observer = Switch("observer", help: "Let it join without a vote.")
    private static let discard = Switch("discard", help: "Delete the data.")
    private static let all = Switch("all", help: "Stop the whole cluster, and clear every member.")
    private static let survivor = Switch("survivor", help: "Restore from the member's cleared data.")
    private static let takeOver = Switch(
        "take-over", help: "Replace the old cluster, whose members then stop for good.")
    private static let drill = Switch("drill", help: "Make a copy that stops no member of the old cluster.")
    private static let oldTokens = OptionalFlag(
        "old-tokens", .choice(of: ["revoke", "revive"]),
        help: "Whether the backup's tokens and roles lose what they lack in the cleared data. By default they do.")
    private static let leaseWait = OptionalFlag(
        "lease-wait", .duration(), help: "How long a takeover waits for the old cluster's leases to end.")
    private static let raise = OptionalFlag(
        "raise", .integer(in: 1...9_999_999_999_999_999),
        help: "Begin revisions and fencing tokens at least this far above those of the backup.")
    private static let wait = Flag(
        "wait", environment: "CONCORD_DEPLOY_WAIT", .integer(in: 1...999_999, "SECONDS"), default: "120",
        help: "How long to wait for each member.")

    package static let program = CommandDeclaration(
        "concord-deploy", summary: "Sets up and maintains the members of a cluster over SSH.",
        discussion: """
            Run it in the directory that holds the cluster's keys and configuration. 'ssh NAME' must log in as root on \
            that member's machine. Every command stops at the first failure, and can be run again.
            """,
        version: Release.version, flags: [wait],
        examples: [.init("init a=10.0.0.1 b=10.0.0.2 c=10.0.0.3", "Write the files of a cluster of three")],
        subcommands: [
            .init(
                "init", summary: "Writes the certificates, the cluster secret, each NAME.env and admin.env.",
                arguments: [founders]),
            .init(
                "rebuild",
                summary: "Reads the directory's files back from the machines. It needs the authorities' keys.",
                arguments: [machines]),
            .init("set", summary: "Changes every NAME.env.", arguments: [assignments]),
            .init(
                "install", summary: "Installs each member's files, and concord.deb where Concord is missing.",
                arguments: [names], flags: [force]),
            .init(
                "start", summary: "Starts the members, lets new ones join, and creates admin.token in a new cluster.",
                arguments: [names]),
            .init(
                "restart", summary: "Installs the files and restarts, one at a time while the others have a quorum.",
                arguments: [names]),
            .init(
                "upgrade", summary: "Caps the feature level, then installs concord.deb and restarts in the same way.",
                arguments: [names]),
            .init(
                "disk", summary: "Moves the data to an empty file system, in the same way.", arguments: [device, names]),
            .init(
                "add", summary: "Writes the files of a member that will join.", arguments: [entry], flags: [observer]),
            .init(
                "replace", summary: "Prepares a machine, which 'start' then lets take the place of a lost member.",
                arguments: [entry]),
            .init("move", summary: "Restarts members at the new addresses of their machines.", arguments: [moves]),
            .init(
                "remove", summary: "Removes a member from the cluster, sets its data aside and deletes its keys.",
                arguments: [name]),
            .init(
                "clear", summary: "Sets aside the data of a member that was removed, or of all.", arguments: [cleared],
                flags: [all, discard]),
            .init(
                "restore", summary: "Makes a new cluster on one member, from a backup or from its cleared data.",
                arguments: [name, backup], flags: [survivor, takeOver, drill, oldTokens, leaseWait, raise]),
            .init(
                "renew", summary: "Issues the certificates anew, for the same hosts, and installs the members'.",
                arguments: [names]),
            .init(
                "authorities",
                summary: "Takes one of the three steps that replace the authorities, or resets expired ones.",
                arguments: [step, agents], flags: [forceSwitch]),
            .init("new-secret", summary: "Changes the cluster secret, with two rounds of restarts."),
            .init(
                "back-up", summary: "Has a member copy a backup to a share every night.",
                arguments: [name, target, recipient]),
            .init("monitor", summary: "Writes prometheus.yml, and a token that may read the metrics."),
            .init(
                "agent",
                summary: "Installs, upgrades or updates the agents of machines, with agent.env and their tokens.",
                arguments: [machines]),
        ])

    /// - Returns: the exit code.
    package static func run(_ arguments: [String], environment: [String: String]) async -> Int32 {
        switch Program.start(program, arguments: arguments, environment: environment) {
        case .exit(let code): return code.rawValue
        case .run(let parsed):
            do throws(UsageError) {
                let first = try stage(of: parsed)
                let workstation = Workstation(environment: environment)
                return await DeployExecutor(workstation: workstation, patience: .seconds(parsed[wait])).run(first)
            } catch {
                StandardStream.error.write(error.text)
                return ExitCode.usage.rawValue
            }
        }
    }

    package static func stage(of parsed: ParsedArguments) throws(UsageError) -> DeployStage {
        switch parsed.command[0] {
        case "init": return .initialize(parsed[founders])
        case "rebuild": return .rebuild(parsed[machines])
        case "set": return .set(parsed[assignments])
        case "install": return .install(parsed[names], isForced: parsed[force])
        case "start": return .start(parsed[names])
        case "restart": return .restart(parsed[names])
        case "upgrade": return .upgrade(parsed[names])
        case "disk": return .disk(parsed[device], parsed[names])
        case "add": return .add(parsed[entry], isObserver: parsed[observer])
        case "replace": return .replace(parsed[entry])
        case "move": return .move(parsed[moves])
        case "remove": return .remove(parsed[name])
        case "clear":
            guard parsed[all] == (parsed[cleared] == nil) else {
                throw UsageError(command: "concord-deploy clear", .rule("give one member, or --all"))
            }
            return parsed[cleared].map { .clear($0, discards: parsed[discard]) } ?? .clearAll(discards: parsed[discard])
        case "restore":
            guard parsed[survivor] == (parsed[backup] == nil) else {
                throw UsageError(command: "concord-deploy restore", .rule("give a backup's file, or --survivor"))
            }
            guard parsed[takeOver] != parsed[drill] else {
                throw UsageError(command: "concord-deploy restore", .rule("give either --take-over or --drill"))
            }
            var flags = [parsed[takeOver] ? "--take-over" : "--drill"]
            if let wait = parsed[leaseWait] { flags += ["--lease-wait", "\(wait.wholeMilliseconds)ms"] }
            if let raise = parsed[raise] { flags += ["--raise", "\(raise)"] }
            if let choice = parsed[oldTokens] { flags += ["--old-tokens", choice] }
            return .restore(parsed[name], backup: parsed[backup], flags: flags)
        case "renew": return .renew(parsed[names])
        case "authorities": return .authorities(parsed[step], agents: parsed[agents], isForced: parsed[forceSwitch])
        case "new-secret": return .newSecret
        case "back-up": return .backUp(parsed[name], target: parsed[target], recipient: parsed[recipient])
        case "monitor": return .monitor
        case "agent": return .agent(parsed[machines])
        default: preconditionFailure("a declared command has no implementation")
        }
    }
}

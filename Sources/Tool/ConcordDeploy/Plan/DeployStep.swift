/// What to plan: a command, or a part of one that needs the facts that the earlier parts have left.
package enum DeployStage: Equatable, Sendable {
    // An empty list of names stands for all members.
    case initialize([String])
    case rebuild([String])
    case set([String])
    case install([String], isForced: Bool)
    case start([String])
    case restart([String])
    case upgrade([String])
    case disk(String, [String])
    case add(String, isObserver: Bool)
    case replace(String)
    case move([String])
    case remove(String)
    case clear(String, discards: Bool)
    case clearAll(discards: Bool)
    /// Without a backup, the member's cleared data is restored. The flags are for `concordd restore`.
    case restore(String, backup: String?, flags: [String])
    case renew([String])
    case authorities(AuthorityStep, agents: [String], isForced: Bool)
    case newSecret
    case backUp(String, target: String, recipient: String?)
    case monitor
    case agent([String])

    case installFiles(String, isForced: Bool = false, isQuiet: Bool = true)
    case completeRebuild([String])
    case recordClusterID
    case join(String, hasNoData: Bool)
    case awaitReady(String)
    case finishStart(String)
    case awaitMayStop(String)
    case moveOne(String)
    case clearMachine(String, discards: Bool)
    case retire(String)
    case recordRestore(String, report: String)
    case dropPreviousSecret
    case installBackups(String, target: String, recipient: String?)
    case awaitAgent(String, host: String, port: UInt16)
    /// Gives the directory's version to these members' machines.
    case mark([String])

    /// Whether it is a command that only the newest copy of the directory may give.
    var needsOwnership: Bool {
        switch self {
        case .install(_, let isForced): !isForced
        case .start, .restart, .upgrade, .disk, .add, .replace, .move, .remove, .clear, .clearAll, .restore, .renew,
            .authorities, .newSecret, .backUp, .agent:
            true
        case .initialize, .rebuild, .completeRebuild, .set, .monitor, .installFiles, .recordClusterID, .join,
            .awaitReady, .finishStart,
            .awaitMayStop,
            .moveOne, .clearMachine, .retire, .recordRestore, .dropPreviousSecret, .installBackups, .awaitAgent, .mark:
            false
        }
    }
}

/// One effect. Steps run in order, and the first that fails ends the command.
package enum DeployStep: Equatable, Sendable {
    /// Plans the stage with fresh facts, and runs its steps.
    case next(DeployStage)
    case say(String)
    case warn(String)

    // The directory. Every file is replaced in one step, and only its owner may read it.
    case write(String, [UInt8])
    case delete(String)
    case createSecret(String)
    case createAuthorities(String)
    case issueCertificates(String, hosts: [String])
    case issueClientCertificate(String)

    // The machines.
    case run(MachineCommand, on: String, isQuiet: Bool = false)
    /// A failure only causes the warning.
    case attempt(MachineCommand, on: String, warning: String)
    case installPackage(on: String)
    case createAdminToken(on: String, socket: String)
    /// Continues with `recordRestore`. The backup, if any, is the command's standard input.
    case restore(MachineCommand, on: String, backup: String?)

    // The cluster.
    /// Replaces the role and the token with this id, and writes `ID.token`.
    case createToken(String, scope: String, level: String, ttl: String?)
    /// A failure only causes a warning.
    case revokeToken(String)
    case setPriority(Int, name: String, id: String)
    case removeMember(name: String, id: String)
}

/// A call of docker/deploy/concord-member.
package struct MachineCommand: Equatable, Sendable {
    package var words: [String]
    /// The machine's `CONCORD_DATA`, for the commands that touch the data.
    package var data: String?
    /// The files for its standard input, by their paths below /etc/concord.
    package var files: [String: [UInt8]]

    package init(_ words: [String], data: String? = nil, files: [String: [UInt8]] = [:]) {
        self.words = words
        self.data = data
        self.files = files
    }
}

/// Why a stage has no steps.
package enum DeployStop: Error, Equatable, Sendable {
    /// The stage is planned again once the facts have the answer.
    case needs(DeployQuestion)
    /// The stage is planned again with fresh facts. This is the refusal if the time runs out.
    case notYet(String)
    case refused(String)
    /// The reason lies in what that member's machine has.
    case refusedFor(String, String)
}

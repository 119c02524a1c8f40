import ConcordAPI
import ConcordModel

// Error responses for lease, lock, guard and service refusals.

extension Problem {
    static let leaseExpiredDetail =
        "the lease has ended or was evicted; stop the work that it protects, and request a new one"
    static let leaseNotFoundDetail = "no such lease was ever granted; POST /v1/leases grants one"
    static let unknownMachine = Problem(.notFound, "no machine has this name")

    init(ofCoordination refusal: Refusal, path: String) {
        let number = refusal.number
        switch refusal.code {
        case .leaseExpired: self.init(.leaseExpired, Problem.leaseExpiredDetail)
        case .leaseNotFound: self.init(.leaseNotFound, Problem.leaseNotFoundDetail)
        case .lockHeld:
            self.init(.lockHeld, "another lease has the lock; send \"wait\":\"30s\" to wait in its queue", path: path)
        case .lockNotClaimed:
            self.init(.notFound, "the lease neither holds the lock nor waits for it", path: path)
        case .guarded:
            self.init(
                .guarded,
                "the path is guarded by the lock \(refusal.lock?.text ?? "of its guard"), and either nobody holds it "
                    + "or its token is missing: acquire it, and send its token in Concord-Fencing-Token", path: path)
        case .staleToken:
            let present = number.map { "the lock's current token is \($0)" } ?? "nobody holds the lock"
            self.init(
                .staleToken,
                "the fencing token is stale: \(present); stop the work that the lock protects",
                path: path)
        case .ownerNotSpecified:
            self.init(
                .conflict,
                "the node is attached to the lease \(HexadecimalText.text(number ?? 0)): send ?lease=ID to set its "
                    + "owner, or ?lease=none to make it permanent", path: path)
        case .ownedByNewerLease:
            self.init(
                .conflict,
                "it belongs to the newer lease \(HexadecimalText.text(number ?? 0)): another process took over",
                path: path)
        case .serviceRule: self.init(ServiceRule(rawValue: number ?? 0) ?? .instanceIsLeased, path: path)
        default:
            self.init(.conflict, "the parent is attached to a lease, so it cannot have children", path: path)
        }
    }

    init(_ rule: ServiceRule, path: String) {
        let (code, detail): (ErrorCode, String) =
            switch rule {
            case .instanceIsLeased:
                (
                    .conflict,
                    "the instance has a lease; name that lease, or stop its process to make the instance permanent"
                )
            case .instanceIsPermanent:
                (.conflict, "the instance is permanent; name the lease none, or remove the instance to give it a lease")
            case .noSuchCheck: (.notFound, "the instance has no check of this name")
            case .checkIsProbed: (.conflict, "the members probe this check, so it takes no reports")
            case .probedChecksLimit:
                (.limitExceeded, "a cluster has at most \(HealthLimits.probedChecksMax) tcp, http and grpc checks")
            case .ttlChecksLimit:
                (.limitExceeded, "a cluster has at most \(HealthLimits.ttlChecksMax) checks with a ttl")
            case .machineIsTaken:
                (.conflict, "a machine of this name is alive at another address, or from another boot")
            case .instanceIsForeign:
                (.conflict, "an agent changes only its own machine's instances; send this request to a member")
            case .machineIsSilent: (.recovering, "the agent has yet to attach its machine to the cluster")
            }
        self.init(code, detail, path: path)
    }
}

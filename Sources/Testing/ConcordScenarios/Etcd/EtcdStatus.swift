import ConcordModel

/// How a call ends, with etcd's codes and texts.
struct EtcdStatus: Error, Equatable {
    let code: Int
    /// Where the text is not etcd's, an expected status has only its beginning.
    var text: String

    init(_ code: Int, _ text: String) {
        self.code = code
        self.text = text
    }

    init(_ code: Int, etcd text: String) { self.init(code, "etcdserver: " + text) }
    init(own code: Int) { self.init(code, "concord: ") }

    init(_ rule: EtcdRule) {
        self =
            switch rule {
            case .keyNotFound: EtcdStatus(3, etcd: "key not found")
            case .compacted: EtcdStatus(11, etcd: "mvcc: required revision has been compacted")
            case .futureRevision: EtcdStatus(11, etcd: "mvcc: required revision is a future revision")
            case .leaseNotFound: EtcdStatus(5, etcd: "requested lease not found")
            case .leaseExists: EtcdStatus(9, etcd: "lease already exists")
            default: preconditionFailure("the model of the keys has no other rule")
            }
    }

    static let ok = EtcdStatus(0, "")
    static let canceled = EtcdStatus(1, "")
    /// The member has reset the stream without a status.
    static let reset = EtcdStatus(1, "reset")
    static let emptyKey = EtcdStatus(3, etcd: "key is not provided")
    static let noUser = EtcdStatus(3, etcd: "user name is empty")
    static let wrongPassword = EtcdStatus(3, etcd: "authentication failed, invalid user ID or password")
    static let denied = EtcdStatus(7, etcd: "permission denied")
    static let noSpace = EtcdStatus(8, etcd: "mvcc: database space exceeded")
    static let overloaded = EtcdStatus(8, etcd: "too many requests")
    static let timeout = EtcdStatus(14, etcd: "request timed out")
    static let noLeader = EtcdStatus(14, etcd: "no leader")
    static let invalidToken = EtcdStatus(16, etcd: "invalid auth token")

    func admits(_ other: EtcdStatus?) -> Bool {
        guard let other, other.code == code else { return false }
        return text.hasPrefix("etcdserver") ? other.text == text : other.text.hasPrefix(text)
    }

    /// Whether the call was refused because of who made it.
    var isDenial: Bool { [.noUser, .wrongPassword, .denied, .invalidToken].contains(self) }

    /// The code as the metrics and the audit log name it.
    var name: String {
        [
            0: "ok", 1: "canceled", 2: "unknown", 3: "invalidArgument", 4: "deadlineExceeded", 5: "notFound",
            7: "permissionDenied", 8: "resourceExhausted", 9: "failedPrecondition", 11: "outOfRange",
            12: "unimplemented", 13: "internal", 14: "unavailable", 16: "unauthenticated",
        ][code] ?? "\(code)"
    }

    /// The reason with which a watch is refused.
    var goText: String { "rpc error: code = \(name.prefix(1).uppercased() + name.dropFirst()) desc = \(text)" }

    var http: (number: Int, text: String) {
        switch code {
        case 0: (200, "OK")
        case 3, 9, 11: (400, "Bad Request")
        case 16: (401, "Unauthorized")
        case 7: (403, "Forbidden")
        case 5: (404, "Not Found")
        case 8: (429, "Too Many Requests")
        case 12: (501, "Not Implemented")
        case 14: (503, "Service Unavailable")
        case 4: (504, "Gateway Timeout")
        default: (500, "Internal Server Error")
        }
    }
}

/// The query parameters of the API.
enum Parameter: UInt8, CaseIterable, Sendable {
    case raw
    case revision
    case consistency
    case minRevision
    case children
    case values
    case recursive
    case count
    case limit
    case next
    case parents
    case directory
    case sequential
    case batch
    case timeout
    case lease
    case wait
    case after
    case token
    case prefix
    case tag
    case zone
    case draining
    case format
    case watch
    case path
    case scope
    case from
    case initial
    case progress
    case history
    case follow
    case ttl
    case container
    case all
    case changes
    case time
    case acls
    case address, ttlMilliseconds, id, boot, departure, neighbours
    // This name is reserved.
    case kind

    var name: StaticString {
        switch self {
        case .raw: "raw"
        case .revision: "revision"
        case .consistency: "consistency"
        case .minRevision: "min_revision"
        case .children: "children"
        case .values: "values"
        case .recursive: "recursive"
        case .count: "count"
        case .limit: "limit"
        case .next: "next"
        case .parents: "parents"
        case .directory: "directory"
        case .sequential: "sequential"
        case .batch: "batch"
        case .timeout: "timeout"
        case .kind: "kind"
        case .ttl: "ttl"
        case .container: "container"
        case .lease: "lease"
        case .wait: "wait"
        case .after: "after"
        case .history: "history"
        case .follow: "follow"
        case .token: "token"
        case .prefix: "prefix"
        case .tag: "tag"
        case .zone: "zone"
        case .draining: "draining"
        case .format: "format"
        case .watch: "watch"
        case .path: "path"
        case .scope: "scope"
        case .from: "from"
        case .initial: "initial"
        case .progress: "progress"
        case .all: "all"
        case .changes: "changes"
        case .time: "time_ms"
        case .acls: "acls"
        case .address: "address"
        case .ttlMilliseconds: "ttl_ms"
        case .id: "id"
        case .boot: "boot"
        case .departure: "as"
        case .neighbours: "neighbours"
        }
    }
}

struct ParameterSet: OptionSet, Sendable {
    let rawValue: UInt64

    init(rawValue: UInt64) {
        self.rawValue = rawValue
    }

    init(_ parameter: Parameter) {
        self.rawValue = 1 << UInt64(parameter.rawValue)
    }

    static let raw = ParameterSet(.raw)
    static let revision = ParameterSet(.revision)
    static let consistency = ParameterSet(.consistency)
    static let minRevision = ParameterSet(.minRevision)
    static let children = ParameterSet(.children)
    static let values = ParameterSet(.values)
    static let recursive = ParameterSet(.recursive)
    static let count = ParameterSet(.count)
    static let limit = ParameterSet(.limit)
    static let next = ParameterSet(.next)
    static let parents = ParameterSet(.parents)
    static let directory = ParameterSet(.directory)
    static let sequential = ParameterSet(.sequential)
    static let batch = ParameterSet(.batch)
    static let timeout = ParameterSet(.timeout)
    static let lease = ParameterSet(.lease)
    static let wait = ParameterSet(.wait)
    static let after = ParameterSet(.after)
    static let token = ParameterSet(.token)
    static let prefix = ParameterSet(.prefix)
    static let tag = ParameterSet(.tag)
    static let zone = ParameterSet(.zone)
    static let draining = ParameterSet(.draining)
    static let format = ParameterSet(.format)
    static let watch = ParameterSet(.watch)
    static let path = ParameterSet(.path)
    static let scope = ParameterSet(.scope)
    static let from = ParameterSet(.from)
    static let initial = ParameterSet(.initial)
    static let progress = ParameterSet(.progress)
    static let history = ParameterSet(.history)
    static let follow = ParameterSet(.follow)
    static let all = ParameterSet(.all)
    static let changes = ParameterSet(.changes)
    static let time = ParameterSet(.time)
    static let acls = ParameterSet(.acls)
    static let departure = ParameterSet(.departure)
    static let neighbours = ParameterSet(.neighbours)

    /// The parameters accepted when reading a node or listing its children.
    static let reading: ParameterSet = [
        .raw, .revision, .consistency, .minRevision, .children, .values, .recursive, .count, .limit, .next, .timeout,
        .wait, .after, .history, .time,
    ]
    /// The parameters of a read that needs only the current version of one node.
    static let plainReading = ParameterSet(
        rawValue: raw.rawValue | consistency.rawValue | minRevision.rawValue | timeout.rawValue)
    /// The parameters that are valid only for a listing.
    static let listing: ParameterSet = [.values, .recursive, .count, .limit, .next]
    /// The parameters that set the kind of a written node.
    static let owning: ParameterSet = [.lease, ParameterSet(.ttl), ParameterSet(.container)]
    /// The parameters with which an agent introduces its machine.
    static let attaching: ParameterSet = [
        ParameterSet(.address), ParameterSet(.ttlMilliseconds), ParameterSet(.id), ParameterSet(.boot), .from,
    ]
    static let unsupported = ParameterSet(.kind)

    var members: [Parameter] { Parameter.allCases.filter { contains(ParameterSet($0)) } }
}

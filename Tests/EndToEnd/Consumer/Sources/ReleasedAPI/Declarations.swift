import ConcordClient
import Foundation

// Names every public declaration of release 0.1.0. These functions only have to compile.

func types() {
    let _: [any (Hashable & Sendable).Type] = [
        ClusterLeader.self, ListOptions.self, NodePage.self, NewMember.self, ClusterStatus.Change.self,
        SnapshotFacts.self, MemberStatus.self, ClusterStatus.self, ClusterStatus.Member.self, ConcordError.Code.self,
        ConcordValue.self, ConcordEndpoint.self, ConcordPosition.self, ConcordNode.self, ReadResult.self,
        WriteResult.self, Condition.self, Consistency.self, TransportFailure.self,
    ]
    let _: [any Sendable.Type] = [
        NodeSequence.self, ConcordClient.Options.self, SnapshotPart.self, ConcordClient.self, ConcordError.self,
        TransportRequest.self, TransportReply.self, DownloadPart.self,
    ]
    let _: [ConcordError.Code] = [
        .invalidRequest, .invalidPath, .notFound, .parentNotFound, .notEmpty, .conflict, .compacted, .clientExpired,
        .revisionMismatch, .alreadyExists, .tooLarge, .limitExceeded, .overloaded, .noSpace, .noLeader, .timeout,
        .unreachable, .invalidReply, .invalidArgument, .cancelled, .closed,
    ]
    let _: (NodeSequence.Element, NodeSequence.Failure, NodeSequence.Iterator)? = nil
}

/// A reference by full name breaks if a parameter is added, even one with a default.
func functions(_ client: ConcordClient, _ transport: any ConcordTransport, _ reply: TransportReply) {
    let _: ([String], ConcordClient.Options) throws(ConcordError) -> ConcordClient = ConcordClient.init(
        endpoints:options:)
    let _: (String, String, Condition, Bool) async throws(ConcordError) -> WriteResult = client.put
    let _: (String, ConcordValue?, Condition, Bool) async throws(ConcordError) -> WriteResult = client.put
    _ = (client.get(_:consistency:at:), client.getIfPresent(_:consistency:at:), client.count(_:recursive:))
    _ = (
        client.delete(_:if:recursive:), client.increment(_:by:if:), client.createSequential(in:prefix:_:createsParents:)
    )
    _ = (client.list(_:_:), client.listPage(_:_:cursor:), client.snapshot(consistency:_:), client.status(of:))
    _ = (client.moveLeadership(to:), client.changeMembers(adding:removing:), NewMember.init(id:name:peerAddress:))
    _ = (ConcordClient.init(endpoints:transport:options:), transport.download(_:to:patience:_:), reply.header(_:))
    _ = (ListOptions.init(recursive:values:revision:consistency:pageSize:), ConcordPosition.init(revision:epoch:))
    _ = ConcordNode.init(path:value:kind:revision:createRevision:version:childRevision:childrenCount:lease:)
    _ = (ConcordValue([1]), ConcordValue(String()), ConcordEndpoint(String()), ConcordError.Code(rawValue: ""))
}

/// An exhaustive switch breaks if a case is added.
func cases(
    _ condition: Condition, _ consistency: Consistency, _ failure: TransportFailure, _ download: DownloadPart,
    _ snapshot: SnapshotPart
) {
    switch condition {
    case .none, .absent, .present, .revision, .anyRevision: break
    }
    switch consistency {
    case .linearizable, .local, .atLeast: break
    }
    switch failure {
    case .notSent, .interrupted, .timedOut, .cancelled, .closed: break
    }
    switch download {
    case .head, .bytes: break
    }
    switch snapshot {
    case .begins, .bytes: break
    }
}

func properties(of value: ClusterLeader) -> [Any?] {
    [value.id as String, value.name as String, value.clientURL as String?, value.epoch as UInt64]
}

func properties(of value: ListOptions) -> [Any?] {
    [
        value.recursive as Bool, value.values as Bool, value.revision as UInt64?, value.consistency as Consistency,
        value.pageSize as Int,
    ]
}

func properties(of value: NodePage) -> [Any?] {
    [value.nodes as [ConcordNode], value.revision as UInt64, value.next as String?, value.position as ConcordPosition]
}

func properties(of value: NewMember) -> [Any?] {
    [value.id as String, value.name as String, value.peerAddress as String]
}

func properties(of value: ClusterStatus.Change) -> [Any?] {
    [
        value.number as UInt64, value.adding as [NewMember], value.removing as [String], value.isCancelled as Bool,
        value.waitsFor as String,
    ]
}

func properties(of value: ConcordClient.Options) -> [Any?] {
    [value.timeout as Duration, value.attemptTimeout as Duration, value.connectionsPerEndpoint as Int]
}

func properties(of value: SnapshotFacts) -> [Any?] {
    [value.position as ConcordPosition, value.cluster as String, value.index as UInt64]
}

func properties(of value: MemberStatus) -> [Any?] {
    [
        value.member as String, value.name as String, value.cluster as String?, value.role as String,
        value.term as UInt64, value.leader as String?, value.leaderURL as String?, value.commitIndex as UInt64,
        value.appliedIndex as UInt64, value.position as ConcordPosition, value.stateHash as String,
        value.nodesCount as UInt64, value.isReady as Bool, value.reason as String?, value.version as String,
        value.featureLevel as Int?,
    ]
}

func properties(of value: ClusterStatus.Member) -> [Any?] {
    [
        value.id as String, value.name as String, value.role as String, value.isLeader as Bool,
        value.peerAddress as String, value.clientURL as String?, value.build as String?, value.featureLevel as Int?,
        value.lag as UInt64?, value.silentMilliseconds as UInt64?,
    ]
}

func properties(of value: ClusterStatus) -> [Any?] {
    [
        value.id as String, value.leader as String?, value.members as [ClusterStatus.Member],
        value.change as ClusterStatus.Change?, value.featureLevel as Int?,
    ]
}

func properties(of value: ConcordClient) -> [Any?] {
    [value.endpoints as [ConcordEndpoint]]
}

func properties(of value: ConcordError.Code) -> [Any?] {
    [value.rawValue as String]
}

func properties(of value: ConcordError) -> [Any?] {
    [
        value.code as ConcordError.Code, value.status as Int?, value.detail as String, value.node as ConcordNode?,
        value.path as String?, value.outcomeUnknown as Bool, value.position as ConcordPosition?,
        value.description as String,
    ]
}

func properties(of value: ConcordValue) -> [Any?] {
    [value.bytes as [UInt8], value.data as Data, value.string as String?, value.description as String]
}

func properties(of value: ConcordEndpoint) -> [Any?] {
    [
        value.scheme as String, value.host as String, value.port as UInt16, value.authority as String,
        value.description as String,
    ]
}

func properties(of value: ConcordPosition) -> [Any?] {
    [value.revision as UInt64, value.epoch as UInt64]
}

func properties(of value: ConcordNode) -> [Any?] {
    [
        value.path as String, value.value as ConcordValue?, value.kind as String, value.revision as UInt64,
        value.createRevision as UInt64, value.version as UInt64, value.childRevision as UInt64,
        value.childrenCount as UInt64, value.lease as String?,
    ]
}

func properties(of value: ReadResult) -> [Any?] {
    [value.node as ConcordNode, value.position as ConcordPosition]
}

func properties(of value: WriteResult) -> [Any?] {
    [
        value.node as ConcordNode?, value.created as Bool, value.number as Int64?, value.deletedCount as UInt64?,
        value.replayed as Bool, value.position as ConcordPosition,
    ]
}

func properties(of value: TransportRequest) -> [Any?] {
    [
        value.method as String, value.target as String, value.headers as [(name: String, value: String)],
        value.body as [UInt8]?,
    ]
}

func properties(of value: TransportReply) -> [Any?] {
    [value.status as Int, value.headers as [(name: String, value: String)], value.body as [UInt8]]
}

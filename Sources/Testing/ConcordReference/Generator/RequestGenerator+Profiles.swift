// The mixes of requests. A narrow one takes its features into states that the whole API rarely reaches.

extension RequestGenerator {
    package enum Profile {
        /// Plain nodes and their settings, which every feature level has, with many retries.
        case tree
        /// Every route, also malformed, and ZooKeeper's protocol.
        case wholeAPI
        /// Transactions, topics and watches, while tokens and roles change.
        case tenants
        /// Leases with their nodes, locks, instances and fenced writes. Holders renew, pause and die.
        case holders
        /// All that shows nothing of the keys, sessions and services of etcd and Consul, whose clients run meanwhile.
        case besideGuests

        var tokensPercent: UInt64 {
            switch self {
            case .wholeAPI: 40
            case .tenants: 80
            case .holders, .tree: 0
            case .besideGuests: 100
            }
        }
    }

    /// What else happens in a run, and rules some requests out.
    package struct Conditions {
        /// The simulation changes the members, which no request may disturb.
        package var changesMembers = false
        /// The times in a member's history may be corrupt.
        package var hasBadMemory = false
        /// Others register instances, and set the threshold for a panic.
        package var hasRegistrants = false
        /// Idempotency records expire.
        package var isLong = false

        package init() {}
    }

    typealias Family = (weight: Int, draw: (RequestGenerator) -> APIRequest)

    func drawFamilies(seed: UInt64) -> [Family] {
        // Nodes and leases are what the other features work with, so they are never left out.
        let (needed, optional) = ([1, 1, 2], [0, 1, 1, 3])
        func family(_ weight: Int, _ factors: [Int] = optional, _ draw: @escaping (RequestGenerator) -> APIRequest)
            -> Family
        {
            (weight * pick(factors), draw)
        }
        switch profile {
        case .tree:
            return [
                family(14, needed) { $0.writeNode() }, family(12, needed) { $0.readNode() },
                family(1) { $0.settingsOrMembers() },
            ]
        case .wholeAPI:
            return [
                family(14, needed) { $0.writeNode() }, family(12) { $0.readNode() }, family(7) { $0.transaction() },
                family(1, isWide ? [4] : optional) { $0.nodeImport() }, family(4) { $0.watch() },
                family(8, needed) { $0.leaseRequest() }, family(9) { $0.lockRequest() },
                family(2) { $0.guardRequest() },
                family(9) { $0.serviceRequest() }, family(7) { $0.topicRequest() },
                family(usesTokens ? 5 : 1) { $0.accessRequest() }, family(2) { $0.clusterRequest() },
                family(2) { $0.invalidRequest() }, ([7, 8].contains(seed % 10) ? 25 : 0, { $0.scheduleRequest() }),
                (seed % 20 == 9 || hasTightQuotas ? 8 : 0, { $0.capacityRequest() }),
                (seed % 10 == 4 ? 25 : 0, { $0.undoRequest() }),
                (seed % 10 == 3 ? 12 : 0, { $0.moveRequest() }),
                (seed % 10 == 6 ? 30 : 0, { $0.agentRequest() }),
                (seed % 20 == 11 ? 3 : 0, { $0.revisionRaise() }),
                (seed % 10 == 2 ? 2 : 0, { $0.transactionThatReadsTooMuch() }),
            ]
        case .tenants, .besideGuests:
            return [
                family(4, needed) { $0.writeNode() }, family(5) { $0.readNode() }, family(14) { $0.transaction() },
                family(3, needed) { $0.orderedWrite() },
                family(3) { $0.watch() }, family(4, needed) { $0.leaseRequest() }, family(3) { $0.lockRequest() },
                family(1) { $0.guardRequest() }, family(14) { $0.topicRequest() },
                family(usesTokens ? 8 : 0, needed) { $0.accessRequest() },
                (seed % 10 == 2 ? 2 : 0, { $0.transactionThatReadsTooMuch() }),
                (seed % 20 == 11 ? 3 : 0, { $0.revisionRaise() }),
            ]
        case .holders:
            return [
                family(12, needed) { $0.holderWrite() }, family(3) { $0.readNode() }, family(3) { $0.watch() },
                family(6, needed) { $0.leaseRequest() }, family(16, needed) { $0.lockRequest() },
                family(4, needed) { $0.guardRequest() }, family(6) { $0.instanceRequest() },
            ]
        }
    }

    private func settingsOrMembers() -> APIRequest {
        guard chance(50) else { return changeSettings(isFirst: false) }
        return APIRequest("GET", conditions.hasRegistrants || chance(50) ? "/v1/cluster" : "/v1/cluster/settings")
    }

    /// Compares values by their order, in a node whose name only begins like the prefix of a role.
    private func orderedWrite() -> APIRequest {
        var request = APIRequest("POST", "/v1/txn")
        let operand: JSON = JSON(value: value(), prefersBase64: false) + ["path": "/a.b"]
        let comparison: JSON = operand + ["op": pick(["<", ">"])]
        let (put, get): (JSON, JSON) = (operand + ["op": "put"], ["op": "get", "path": "/a.b"])
        request.document = ["if": [comparison], "then": [get], "else": [put, get]]
        return request
    }

    private func holderWrite() -> APIRequest {
        // This path is the one that is most often guarded.
        var request = chance(25) ? APIRequest(pick(["PUT", "DELETE"]), "/v1/kv/{path}", "a/b") : writeNode()
        if request.header("Concord-Fencing-Token") == nil {
            addFencingTokens(request.path == "/a/b" ? 70 : 20, to: &request)
        }
        return request
    }

    /// An instance that lives by its lease alone.
    private func instanceRequest() -> APIRequest {
        var request = serviceRequest()
        while request.names.count == 3 || (request["lease"] ?? request.body["lease"]?.string) == "none" {
            request = serviceRequest()
        }
        request.document = request.document?.without("checks").without("remove_after")
        return request
    }
}

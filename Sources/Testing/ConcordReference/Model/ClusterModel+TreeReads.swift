// Reads of nodes, listings and histories, at the current revision or a past one.

extension ClusterModel {
    func readTree(_ request: APIRequest) throws(ModelReply) -> ModelReply {
        let path = request.path
        let named = request.flag("history") ? request.number("next") : request.cursor?.revision
        let at = named ?? request.number("revision") ?? revision
        guard at <= revision else { throw .problem("invalid_request", ["revision": revision]) }
        guard at == revision || at >= floor else { throw .problem("compacted", ["revision": min(floor, revision)]) }
        if request.flag("history") { return try history(request, at: at) }
        let tree = archive.revisions[at].nodes
        guard let node = tree[path] else { throw .problem("not_found", ["path": path]) }
        guard request.flag("children") else {
            try checkReading(node, for: request)
            return read(node, request)
        }

        let all = tree.listing(of: path, isRecursive: request.flag("recursive"))
        let headers = ["etag": request.flag("recursive") ? JSON.null : .string("\"c\(node.childRevision)\"")]
        if request.flag("count") {
            return ModelReply(200, ["path": path, "revision": at, "count": all.count], headers: headers)
        }
        let (page, hasMore) = all.filter { $0.key > request.cursor?.after ?? "" }.page(limit: request.number("limit"))
        let documents = page.map { $1.document(at: $0, withValue: request.flag("values")) }
        return ModelReply(
            200, ["path": path, "revision": at, "nodes": documents, "next": hasMore ? JSON.any : nil], headers: headers)
    }

    private func read(_ node: ModelNode, _ request: APIRequest) -> ModelReply {
        let isRaw = request.flag("raw")
        let tag = "\"\(node.revision)\(!isRaw && node.childRevision > node.revision ? "-c\(node.childRevision)" : "")\""
        let known = request.header("If-None-Match")?.split(separator: ", ") ?? []
        var reply = ModelReply(200, node.document(at: request.path, withValue: true))
        // The root has never been written, and revision 0 is no valid tag.
        if known == ["*"] || node.revision > 0 && known.contains(where: { $0.hasSuffix(tag) }) {
            reply = ModelReply(304, .bytes([]))
        } else if isRaw {
            reply = ModelReply(node.value == nil ? 204 : 200, .bytes(node.value ?? []))
            let numbers = [
                "modify-revision": node.revision, "create-revision": node.createRevision, "version": node.version,
                "child-revision": node.childRevision, "children-count": node.childrenCount,
                "ttl-ms": node.lifetime?.milliseconds,
            ]
            for (name, number) in numbers { reply.headers["concord-" + name] = number.map { "\($0)" }.orNull }
            reply.headers["concord-kind"] = .string(node.kind)
            reply.headers["concord-lease"] = (node.lease?.leaseText).orNull
            if node.value != nil { reply.headers["x-content-type-options"] = .string("nosniff") }
        }
        reply.headers["etag"] = .string(tag)
        return reply
    }

    private func history(_ request: APIRequest, at: Int) throws(ModelReply) -> ModelReply {
        let retained = archive.revisions(after: floor - 1, through: revision).flatMap { number, revision in
            revision.events.filter { $0.path == request.path }.map { (number: number, event: $0) }
        }
        // The generator names only a time after all changes.
        let isByTime = request["time_ms"] != nil && request["next"] == nil
        guard nodes[request.path] != nil || !retained.isEmpty || isByTime else {
            throw .problem("not_found", ["path": request.path])
        }
        let all = retained.filter { $0.number <= at }.reversed()
        // A page never splits a revision.
        let oldest = all.prefix(request.number("limit") ?? 1000).last?.number ?? 0
        let events = all.filter { $0.number >= oldest }.map { number, event in
            event.document(withValue: request["values"] != "false") + [
                "revision": number, "time_ms": event.wallMilliseconds,
            ]
        }
        let next = all.first { $0.number < oldest }.map { "\($0.number)" }
        var reply = ModelReply(
            200,
            [
                "path": request.path, "revision": revision, "oldest_revision": max(floor, 1), "events": events,
                "next": next, "revision_at_time": isByTime ? revision : nil,
            ])
        // An empty history cannot tell whether its compacted changes came after that time.
        if isByTime, floor > 1, retained.isEmpty { reply.otherStatuses = [410] }
        return reply
    }
}

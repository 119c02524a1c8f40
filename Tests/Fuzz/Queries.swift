import ConcordAPI
import ConcordBytes
import ConcordHTTP
import ConcordModel
import ConcordReplica

/// Fuzzes listing cursors, entity tags, idempotency headers, fencing tokens, lease ids, processes, cluster ids, query
/// parameters and `Origin`. Cursors and tags issued by the server must be accepted, other cursors must be refused, and
/// any accepted value must mean the same as its canonical spelling.
func fuzz(_ input: [UInt8]) {
    var parts = InputBytes(input)
    switch parts.byte() % 12 {
    case 0: checkGivenCursor(&parts)
    case 1: checkForeignCursor(parts.remaining())
    case 2: checkEntityTag(revision: parts.boundaryInteger(), text: parts.remaining())
    case 3: checkWriteCondition(parts.remaining())
    case 4: checkClientCall(parts.remaining())
    case 5: checkIdempotencyKey(parts.remaining())
    case 6: checkParameters(parts.remaining())
    case 7: _ = api.asked(ApiFixture.request("GET /v1/kv/a", header: [UInt8]("Origin: ".utf8) + parts.remaining()))
    case 8: checkFencingTokens(parts.remaining())
    case 10: checkProcess(parts.remaining())
    case 11: _ = api.asked(ApiFixture.request("GET /v1/kv/a", header: header("Concord-Cluster", parts.remaining())))
    default: checkLeaseID(parts.remaining())
    }
}

private let api = ApiFixture()
private let listed = Key(text: "/a")

// MARK: Cursors

private func listQuery(_ next: [UInt8]) -> ListQuery? {
    let request = ApiFixture.request(
        "GET /v1/kv/a?children&next=", query: NodePath.percentEncode(next).map(escapedPlain))
    guard case .read(.list(let query), _, let minimum)? = api.asked(request)?.body else { return nil }
    precondition(query.at.map { minimum >= $0 } ?? true, "a page may be read before its revision")
    return query
}

/// Replaces `&`, which would end the parameter and never occurs in a cursor.
private func escapedPlain(_ byte: UInt8) -> UInt8 { byte == UInt8(ascii: "&") ? UInt8(ascii: "+") : byte }

/// Returns the cursor that the server issues for a page ending with `last`.
private func cursor(revision: UInt64, after last: Key) -> [UInt8]? {
    guard let pending = api.asked(ApiFixture.request("GET /v1/kv/a?children"))?.pending else { return nil }
    let page = ListPage(
        revision: Revision(revision), childRevision: Revision(1), nodes: [ApiFixture.node(last)], count: 1,
        hasMore: true)
    let response = api.response(.answer(.page(page)), for: pending)
    let document = JSONDocument.decodeReply(ListingDocument.self, from: response.body)
    return document?.next.map { [UInt8]($0.utf8) }
}

private func checkGivenCursor(_ parts: inout InputBytes) {
    let revision = parts.boundaryInteger()
    let (place, change) = (parts.number(below: 1 << 16), parts.byte())
    let last = Key(listed.bytes + [Key.separator] + parts.bytes(atMost: 255))
    guard (1..<1 << 53).contains(revision) else { return }
    guard let given = cursor(revision: revision, after: last) else {
        preconditionFailure("a page with more results has no cursor")
    }
    let query = listQuery(given)
    precondition(query?.at == Revision(revision) && query?.after == last, "a cursor leads somewhere else")
    var changed = given
    changed[place % given.count] ^= change
    precondition(changed == given || listQuery(changed) == nil, "a changed cursor is accepted")
    precondition(listQuery(given.dropLast()) == nil, "a cursor cut short is accepted")
}

private func checkForeignCursor(_ text: [UInt8]) {
    guard let query = listQuery(text), let at = query.at, let after = query.after else { return }
    precondition(cursor(revision: at.rawValue, after: after) == text, "a cursor is accepted that nobody gave out")
}

// MARK: Headers

private func header(_ name: StaticString, _ value: [UInt8]) -> [UInt8] {
    var writer = ByteWriter()
    writer.writeRaw(name)
    writer.writeRaw(": ")
    writer.writeRaw(value)
    return writer.bytes
}

private func checkEntityTag(revision: UInt64, text: [UInt8]) {
    guard (1..<1 << 53).contains(revision) else { return }
    let node = ApiFixture.node(listed, revision: revision)
    guard let pending = api.asked(ApiFixture.request("GET /v1/kv/a"))?.pending,
        let tag = api.response(.answer(.node(node)), for: pending).headers.first("etag")
    else { preconditionFailure("a node has no entity tag") }
    let other = ApiFixture.node(listed, revision: revision == 1 ? 2 : revision - 1)
    // Try the tag alone, the tag in a list after arbitrary text, and the text alone.
    for list in [[UInt8](tag), text + [UInt8]("\", ".utf8) + tag, text] {
        let request = ApiFixture.request("GET /v1/kv/a", header: header("If-None-Match", list))
        guard let pending = api.asked(request)?.pending else {
            precondition(list != [UInt8](tag), "a tag is refused that was given out")
            continue
        }
        let status = api.response(.answer(.node(node)), for: pending).status
        precondition(status == 304 || status == 200, "a read has another status")
        guard list == [UInt8](tag) else { continue }
        precondition(status == 304, "a tag does not match its node")
        precondition(api.response(.answer(.node(other)), for: pending).status == 200, "a tag matches another node")
    }
}

private func checkWriteCondition(_ text: [UInt8]) {
    let request = ApiFixture.request("DELETE /v1/kv/a", header: header("If-Match", text))
    guard case .write(.delete(let operation), _, _)? = api.asked(request)?.body else { return }
    guard case .modifiedAt(let revisions) = operation.condition else {
        precondition(operation.condition == .exists || request?.headers.first("if-match") == nil, "a condition is lost")
        return
    }
    let list = revisions.map { "\"\($0.rawValue)\"" }.joined(separator: ", ")
    guard !revisions.isEmpty else { return }
    let again = ApiFixture.request("DELETE /v1/kv/a", header: header("If-Match", [UInt8](list.utf8)))
    guard case .write(let same, _, _)? = api.asked(again)?.body else {
        preconditionFailure("the canonical list is refused")
    }
    precondition(same == .delete(operation), "the canonical list means something else")
}

private func retry(_ name: StaticString, _ value: [UInt8]) -> IdempotencyToken? {
    let request = ApiFixture.request("PUT /v1/kv/a", header: header(name, value))
    guard case .write(_, let retry, _)? = api.asked(request)?.body else { return nil }
    return retry
}

private func checkClientCall(_ text: [UInt8]) {
    guard case .client(let call)? = retry("Concord-Client", text) else { return }
    precondition(call.sequence > call.done && call.sequence < 1 << 53, "a call is answered before it is made")
    let spelling = "\(HexadecimalText.text(call.client)); seq=\(call.sequence); done=\(call.done)"
    precondition(retry("Concord-Client", [UInt8](spelling.utf8)) == .client(call), "the canonical call differs")
}

private func checkIdempotencyKey(_ text: [UInt8]) {
    guard case .key(let key)? = retry("Idempotency-Key", text) else { return }
    precondition((1...128).contains(key.count) && key.allSatisfy { $0 > 0x20 && $0 < 0x7F }, "a key is not printable")
    precondition(retry("Idempotency-Key", key) == .key(key), "a key changes when it is sent again")
}

private func checkFencingTokens(_ text: [UInt8]) {
    guard let parsed = try? FencingTokenText.parse(text[...]) else { return }
    precondition(!parsed.isEmpty && parsed.allSatisfy { $0.token < 1 << 53 }, "a token is missing or out of range")
    let spelling = [UInt8](FencingTokenText.header(parsed).utf8)
    let request = ApiFixture.request("PUT /v1/kv/a", header: header("Concord-Fencing-Token", spelling))
    guard case .write(_, _, let tokens)? = api.asked(request)?.body else {
        preconditionFailure("the canonical tokens are refused")
    }
    let expected = parsed.map { LockToken(lock: Key($0.lock.bytes), token: Revision($0.token)) }
    precondition(tokens == expected, "the canonical tokens mean something else")
}

private func checkProcess(_ text: [UInt8]) {
    let field = URLComponent.fields(ofForm: ArraySlice("value=\(URLComponent.encoded(bytes: text))".utf8))?.first
    precondition(field?.value == text, "the value of a lock changes in its header")
    guard let process = ProcessDocument(header: text[...]) else { return }
    let spelling = [UInt8](process.header.utf8)
    precondition(spelling.count <= ModelLimits.leaseProcessBytesMax, "a process does not fit its header")
    precondition(spelling.allSatisfy { $0 > 0x20 && $0 < 0x7F }, "a process could break out of its header")
    let again = ProcessDocument(header: spelling[...])
    precondition(again == process || text.count > 100 && again != nil, "a process changes when it is sent again")
}

// MARK: Lease ids

private func checkLeaseID(_ text: [UInt8]) {
    let request = ApiFixture.request("DELETE /v1/leases/", query: NodePath.percentEncode(text))
    guard case .write(.lease(.revoke(let lease)), _, _)? = api.asked(request)?.body else { return }
    let spelling = String(decoding: text, as: UTF8.self).lowercased()
    precondition(lease.rawValue > 0 && HexadecimalText.text(lease.rawValue) == spelling, "an id names another lease")
}

// MARK: Parameters

/// Checks that the order of query parameters does not matter.
private func checkParameters(_ text: [UInt8]) {
    // A space would end the request target, and the rest would no longer be parameters.
    guard !text.contains(UInt8(ascii: " ")) else { return }
    let reversed = text.split(separator: UInt8(ascii: "&"), omittingEmptySubsequences: false).reversed()
    let other = [UInt8](reversed.joined(separator: [UInt8(ascii: "&")]))
    let lines: [StaticString] = [
        "GET /v1/kv/a?", "PUT /v1/kv/a?", "POST /v1/kv/a?", "DELETE /v1/kv/a?", "GET /v1/leases?", "GET /v1/locks?",
        "GET /v1/locks/a?", "DELETE /v1/locks/a?", "GET /v1/services/a?", "GET /v1/watch?",
    ]
    for line in lines {
        let one = api.asked(ApiFixture.request(line, query: text))
        let two = api.asked(ApiFixture.request(line, query: other))
        precondition((one == nil) == (two == nil), "the parameter order affects acceptance")
        guard let one, let two else { continue }
        precondition("\(one.body)" == "\(two.body)", "the parameter order changes the request")
    }
}

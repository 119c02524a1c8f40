// The claims of the HTTP port and of the gateway behind it.
extension HTTPScenario {
    var episodes: [Episode] { cheapEpisodes + costlyEpisodes + [lastEpisode] }

    var cheapEpisodes: [Episode] {
        [
            Episode("where TLS is required, plain text gets only health checks", sendWithoutTLS),
            Episode("an idle connection or a slow request ends at its deadline", times: 3, timeOut),
            Episode("a connection beyond a limit lasts for one urgent request", exceedConnections),
            Episode("a turn answers at most 32 pipelined requests of a connection", pipeline),
            Episode("the request of a client that leaves is abandoned", leaveEarly),
            Episode("a body is refused by its declared size", limitBodies),
            Episode("only small and urgent requests may exceed the budget for requests", times: 3, limitRequestBytes),
            Episode("pipelined requests beyond the budget end their connection", discardPipelined),
            Episode("requests beyond the admitted count or size queue, but urgent ones do not", times: 2, fillQueue),
            Episode("a slow turn lowers the admitted count until turns are fast again", adaptAdmission),
            Episode("a lagging event loop reads before it admits", lagBehindInput),
            Episode("a read goes to the replica if the shared barrier is late", delayBarrier),
            Episode("watches and waiting requests share a limit", limitWaits),
            Episode("each route logs at most one slow request a second", logSlowRequests),
            Episode("an idle watch gets progress that a barrier has confirmed", reportProgress),
            Episode("each failure maps to a status and an error code", failRequests),
            Episode("a refused write is told its cause", refuseWrites),
            Episode("the error of a step names its list and position", refuseSteps),
            Episode("each parameter is accepted up to its limits", checkParameters),
            Episode("each header is accepted up to its limits", checkHeaders),
            Episode("each member of a document is accepted up to its limits", checkDocuments),
            Episode("the error for an unknown parameter suggests only a close name", suggestNames),
            Episode("a valid membership change is a write that returns its number", changeMembers),
            Episode("a transfer is answered with the new leader", moveLeadership),
            Episode("a member that is not ready reports the reason", showHealth),
            Episode("a browser gets the console, and other clients get advice", serveConsole),
            Episode("services are exported in the Prometheus and Traefik formats", exportServices),
            Episode("unread responses share a budget, and slow readers make way", limitResponseBytes),
            Episode("the writers of requests and metrics escape control characters", writeAsClient),
            Episode("after malformed input, the parser holds and reads nothing", parseMalformed),
            Episode("a read refuses the conditions of a write, and a raw one has only the value", readVariants),
            Episode(also: "etcd's and Consul's keys are undone, listed, counted and limited by name", nameFlatKeys),
            Episode("a cursor belongs to one listing, and waits for its revision", followCursors),
            Episode("the tag of a service changes with its instances", tagServices),
            Episode("a replayed write says that compacted values are omitted", replayCompacted),
            Episode("a read that arrives during a barrier waits for the next one", confirmBarriers),
            Episode("a watch counts from its first turn, and the worker frees its listing", startWatches),
            Episode("a slow reader makes way before a read is refused", dropBeforeRefusing),
        ]
    }

    var costlyEpisodes: [Episode] {
        [
            Episode("the worker encodes a large value", readLargeValue),
            Episode("the worker encodes a large list", readLargeList),
            Episode("output is copied only as fast as the client reads it", readSlowly),
            Episode("the worker parses a large transaction or import", parseOnWorker),
            Episode("a large read is refused if the budget runs out while it is encoded", refuseEncodedRead),
            Episode("with many connections, each gives up its empty buffers", freeBuffers),
            Episode("at most two backups are sent, each of one state and at a minimum rate", download),
            Episode("a large revision reaches a watcher in lines of 1 MiB", splitRevision),
            Episode("the worker scans a large revision once for all watchers", deleteManyNodes),
            Episode("a listing, a history and a topic are streamed at the client's pace", streamSlowly),
            Episode("a watcher that falls behind the history is told where it ends", fallBehindHistory),
            Episode("a token gets its rights at its rate, until it is revoked", times: 2, useTokens),
            Episode("a full output delays neither a discarded request nor a half-close", fillOutput),
        ]
    }

    var gatewayEpisodes: [Episode] {
        [
            Episode("idle front ends get no calls until one wakes up", onStub(skipIdleFrontEnds)),
            Episode("a channel is queued once, and gives up its memory when it closes", onStub(closeChannels)),
            Episode("bursts with pauses between them are no standing queue", onStub(queueBursts)),
            Episode("a failed barrier is requested again until its calls time out", onStub(retryBarriers)),
            Episode("the worker gets one job of a queue at a time", onStub(queueJobs)),
            Episode("a channel changes hands with nothing of its last front end", onStub(lendChannel)),
            Episode("watchers at the same revision share their encoded events", onStub(shareEvents)),
            Episode("readers at the same offset share their encoded messages", onStub(shareMessages)),
            Episode("watches are served in order, for 2 ms a turn", onStub(serveInTurns)),
            Episode(also: "a change that wakes many watches is not overtaken by the next", onStub(overtakeSweep)).large,
            Episode("a change is not lost while a job encodes a state", onStub(encodeStates)),
            Episode("a watcher learns that there is no leader", onStub { try self.reportOutage($0) }),
        ]
    }

    var lastEpisode: Episode { Episode("a shutdown ends watches first, and answers what it has read", shutDown) }

    private func onStub(_ body: @escaping (Stub) throws -> Void) -> () throws -> Void { { try self.withStub(body) } }
}

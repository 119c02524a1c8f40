// Reports of moves, and the writes of their copies.

extension RequestGenerator {
    func moveRequest() -> APIRequest {
        switch below(10) {
        case 0..<4: return reportOfMove()
        case 4:
            var request = APIRequest("GET", "/v1/moves")
            addConsistency(to: &request, takesMinimum: false)
            return request
        default:
            var request =
                chance(40) ? writeNode() : chance(40) ? transaction() : chance(50) ? nodeImport() : undoRequest()
            guard request.method != "GET", let run = known.moveRuns[pick(["1", "2"])] else { return request }
            request.add(header: "Concord-Move", String(chance(85) ? run : pick([0, run - 1]), radix: 16))
            return request
        }
    }

    private func reportOfMove() -> APIRequest {
        let id = pick(["1", "2"])
        let first = pick([1, 2, 3]) << 32 + 1
        let last = known.moveRuns[id]
        let takesOver = chance(25)
        let run = takesOver ? first : last.map { $0 + pick([1, 1, 1, 1, 0, -1]) } ?? first
        let prefixes = pick([["/a/"], ["/a/"], ["/a/b/"], ["/b/"], ["/a/c/", "/b/"]])
        var request = APIRequest("PUT", "/v1/moves")
        request.document = [
            "id": id, "run": String(run, radix: 16), "direction": pick(["in", "out"]), "prefixes": prefixes,
            "stage": pick(["copying", "copying", "draining", "closed", "finished", "ended"]),
            "replaces": takesOver && chance(70) ? last.map { String($0, radix: 16) } : nil,
            "spared": prefixes == ["/a/"] ? maybe(40, ["/a/b/"]) : nil, "peers": maybe(50, ["zk1:2181"]),
            "position": maybe(50, below(1000)), "note": maybe(30, "source 7"),
            "min_revision": maybe(10, known.revision + 3),
        ]
        return request
    }
}

import ConcordBytes
import ConcordGateway
import ConcordHTTP
import ConcordModel
import ConcordState

// /v1/agent/health and /v1/agent/host, which describe the caller's node.

extension ConsulCall {
    /// Answers with the worst status of the node's services of this id or name, also as the status code.
    func readAgentHealth(byID: Bool) {
        let (node, name, datacenter) = (Array(node.utf8), name, settings.datacenter)
        let wantsText =
            target["format"]?.text == "text" || request.headers.first("accept")?.starts(with: "text/plain") == true
        afterBarrier { [self] state throws(ConsulReply) in
            let service = byID ? state.consulInstance(with: .service(id: name), on: node)?.service : name.escaping("/")
            try require(service.map(Right.init(toRead:)), in: state)
            try respond(from: state) { state, budget in
                var catalog = Catalog(state, datacenter: datacenter)
                let services = try catalog.services(.registered(on: node), &budget).filter {
                    (byID ? $0.id : $0.name) == name
                }
                guard let worst = services.map(\.status).max() else {
                    let text = byID ? "ServiceId \(name.text) not found" : "ServiceName \(name.text) Not Found"
                    return wantsText || byID ? ConsulReply(404, text) : ConsulReply(.array([]), status: 404)
                }
                let code = worst == .passing ? 200 : worst == .warning ? 429 : 503
                if wantsText { return ConsulReply(code, worst.consulName) }
                guard byID else {
                    return try Filter.none.reply(services, status: code, bytesMax: catalog.bytesLeft, &budget) {
                        $0.writeAgentHealth(into: &$1)
                    }
                }
                var writer = ByteWriter()
                services[0].writeAgentHealth(into: &writer)
                return ConsulReply(json: writer.bytes, status: code)
            }
        }
    }

    /// A member cannot see the caller's processors, memory or disks. Consul leaves out what it fails to collect, too.
    var hostDocument: GoJSON {
        [
            "Memory": .null, "CPU": .null, "Host": ["hostname": GoJSON(node), "os": "linux"], "Disk": .null,
            "CollectionTime": GoJSON(gateway.wallMilliseconds * 1_000_000), "Errors": .null,
        ]
    }
}

extension CatalogService {
    fileprivate func writeAgentHealth(into writer: inout ByteWriter) {
        writer.write(#"{"AggregatedStatus":"#, string: Array(status.consulName.utf8))
        writer.writeRaw(#","Service":"#)
        writeForAgent(into: &writer)
        writer.writeRaw(#","Checks":"#)
        writer.writeList(checks) { $1.write(into: &$0) }
        writer.writeRaw("}")
    }
}

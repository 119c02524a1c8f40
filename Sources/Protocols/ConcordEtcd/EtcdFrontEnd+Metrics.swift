package import ConcordGateway
internal import ConcordHTTP2

extension EtcdFrontEnd {
    package func writeMetrics(to page: inout MetricsText) {
        page.add(.gauge, "concord_etcd_calls", ledger.callsCount, "Open calls of etcd clients, including streams.")
        page.add(.gauge, "concord_etcd_watches", watches.count, "Watches of etcd clients.")
        page.add(.counter, "concord_etcd_events_total", watches.eventsCount, "Events sent to etcd clients.")
        page.begin(.counter, "concord_etcd_requests_total", "Finished etcd calls by method and gRPC code.")
        metrics.writeCounts(to: &page) { route, code in
            [
                ("method", EtcdMethod.allCases[route].name),
                ("code", "\(GRPCStatus.Code(rawValue: UInt8(code)) ?? .unknown)"),
            ]
        }
        page.begin(.histogram, "concord_etcd_request_duration_seconds", "Time from an etcd request to its response.")
        metrics.writeDurations(to: &page) { [("method", EtcdMethod.allCases[$0].name)] }
    }

    /// Writes the calls once more, with the names and labels that etcd's alert rules use.
    package func writeMetricsOfEtcd(to page: inout MetricsText) {
        page.add(.counter, "etcd_server_proposals_failed_total", failedWritesCount, "Writes that were unavailable.")
        page.begin(.counter, "grpc_server_handled_total", "Finished etcd calls.")
        metrics.writeCounts(to: &page) { route, code in
            let name = "\(GRPCStatus.Code(rawValue: UInt8(code)) ?? .unknown)"
            let label = name == "ok" ? "OK" : name.prefix(1).uppercased() + name.dropFirst()
            return [("grpc_code", label)] + EtcdMethod.allCases[route].labels
        }
        page.begin(.histogram, "grpc_server_handling_seconds", "Time from an etcd request to its response.")
        metrics.writeDurations(to: &page) { EtcdMethod.allCases[$0].labels }
    }
}

extension EtcdMethod {
    fileprivate var labels: MetricsText.Labels {
        let type = hasRequestStream ? "bidi_stream" : hasResponseStream ? "server_stream" : "unary"
        return [("grpc_method", name), ("grpc_service", service), ("grpc_type", type)]
    }
}

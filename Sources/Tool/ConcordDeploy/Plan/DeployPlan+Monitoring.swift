// Prometheus' configuration.

extension DeployPlan {
    private static let targetsComment = "# concord-deploy keeps this line current."

    mutating func monitor() throws(DeployStop) {
        // A new token revokes the earlier one, with which a Prometheus may be at work.
        if try !isTrue(.hasToken("prometheus")) {
            steps.append(.createToken("prometheus", scope: "cluster", level: "read", ttl: nil))
            steps.append(.say("wrote prometheus.token"))
        } else if directory.files["prometheus.token"] == nil {
            steps.append(.warn("prometheus.token is missing: see 'concord token rotate prometheus --out FILE'"))
        }
        guard directory.files["prometheus.yml"] == nil else {
            try writeTargets()
            return steps.append(.say("kept prometheus.yml"))
        }
        // etcd's alert rules select a job with "etcd" in its name.
        let servesEtcd = names.contains { members[$0]?.isOn("CONCORD_ETCD") == true }
        let text = """
            rule_files: [alerts.yml]
            scrape_configs:
              - job_name: \(servesEtcd ? "concordd-etcd" : "concordd")
                scrape_interval: 15s
                scheme: https
                tls_config: {ca_file: pki/ca.crt}
                authorization: {credentials_file: prometheus.token}
                static_configs:
                  - \(try targets())

            """
        write("prometheus.yml", Array(text.utf8))
        steps.append(.say("wrote prometheus.yml"))
    }

    /// The other lines are the owner's to change.
    mutating func writeTargets() throws(DeployStop) {
        guard let file = directory.files["prometheus.yml"] else { return }
        let new = try targets()
        let lines = SettingsFile.lines(of: file).map {
            $0.hasSuffix(Self.targetsComment) ? "\($0.prefix { $0 == " " || $0 == "-" })\(new)" : $0
        }
        write("prometheus.yml", lines.flatMap { Array("\($0)\n".utf8) })
    }

    private func targets() throws(DeployStop) -> String {
        let hosts = try endpoints(of: names).split(separator: ",").compactMap { $0.split(separator: "/").last }
        return "targets: [\(hosts.map { "'\($0)'" }.joined(separator: ", "))]  \(Self.targetsComment)"
    }
}

import ConcordBytes
import ConcordAPI
import ConcordSimulator

// Requests that are refused before they reach the log.

extension ConsulScenario {
    /// Each row has the status, a phrase of the message, the request lines and their body, with `|` between them.
    private static let refusals = rows(
        #"""
        400|Missing key name|GET kv/,PUT kv/,DELETE kv/,DELETE kv/?cas=1
        400|Missing se|GET health/service/,GET catalog/service/,GET health/checks/,PUT agent/service/maintenance/
        400|Missing|GET session/info/,PUT session/renew/,GET session/node/,GET catalog/node/,GET health/state/
        500|ID missing|PUT agent/service/deregister/,PUT agent/check/deregister/
        400|Conflicting flags|PUT kv/a?cas=1&acquire=x,PUT kv/a?acquire=x&release=x,DELETE kv/a?recurse&cas=1
        500|must be a number|PUT kv/a?cas=x,PUT kv/a?flags=%2B1,DELETE kv/a?cas=,PUT kv/a?cas=18446744073709551616
        400|percent-encoding|GET kv/%zz,GET kv/a%4,PUT kv/a?cas=%1,GET kv/a?%g0=1
        400|unprintable|GET kv/a%00,PUT kv/%7F,GET kv/a%E2%80%8B,GET kv/a%C2%A0
        400|Invalid index|GET kv/a?index=x,GET session/list?index=-1,GET agent/service/x?index=x,PUT txn?index=x|[]
        400|Invalid wait|GET kv/a?wait=1,PUT kv/a?wait=s,GET catalog/nodes?wait=1d,GET status/peers?wait=1s2
        400|?stale with|GET kv/a?stale&consistent,GET catalog/datacenters?consistent&stale,PUT txn?stale&consistent|[]
        400|?cached with ?consistent|GET health/service/web?cached&consistent
        400|namespaces|GET kv/a?ns=x,PUT session/create?ns=x
        500|No path to datacenter|GET kv/a?dc=far,PUT kv/a?dc=far,GET catalog/nodes?dc=far&filter=x,PUT txn?dc=far|[]
        500|No path to datacenter|GET status/leader?dc=far,PUT session/create?dc=far
        500|No path to datacenter|PUT catalog/register,PUT catalog/deregister|{"Datacenter":"far"}
        400|?passing|GET health/service/web?passing=yes
        400|Missing value for enable|PUT agent/maintenance,PUT agent/service/maintenance/x
        400|Invalid value for enable|PUT agent/maintenance?enable=yes
        400|Invalid check status|PUT agent/check/update/c1|{"Status":"failing"}
        400|decode failed|PUT txn,PUT session/create,PUT catalog/register,PUT agent/check/update/c1|{"a":
        400|decode failed|PUT txn,PUT session/create,PUT catalog/deregister,PUT agent/service/register|7
        400|not Base64|PUT txn|[{"KV":{"Verb":"set","Key":"a","Value":"!"}}]
        400|decode failed|PUT txn|[{"KV":{"Verb":"set","Key":"a","Flags":-1}}]
        400|namespaces|PUT txn|[{"KV":{"Verb":"get","Key":"a","Namespace":"x"}}]
        400|catalog steps|PUT txn|[{"Service":{}}]
        500|Invalid Behavior|PUT session/create|{"Behavior":"keep"}
        500|invalid|PUT session/create|{"TTL":"10"}
        500|must be between|PUT session/create|{"TTL":"-20s"}
        400|decode failed|PUT session/create|{"LockDelay":"soon"}
        400|decode failed|PUT session/create|{"Checks":[1]}
        500|other checks|PUT session/create|{"NodeChecks":["serfHealth","c1"]}
        500|other checks|PUT session/create|{"ServiceChecks":[{"ID":"c1"}]}
        400|Missing service name|PUT agent/service/register|null
        400|Missing check name|PUT agent/check/register|{"TTL":"1h"}
        400|reserved|PUT agent/service/register|{"Name":"@node"}
        400|control characters|PUT agent/check/register|{"Name":"c","TTL":"1h","ServiceID":"\n"}
        400|control characters|PUT agent/service/deregister/%FF,PUT agent/service/maintenance/%FF?enable=1
        400|control characters|PUT catalog/deregister,PUT catalog/register|{"Node":"\u007f","Address":"h"}
        500|Must provide node|PUT catalog/register,PUT catalog/deregister|{"Address":"h"}
        400|decode failed|PUT catalog/register|{"Address":1}
        400|decode failed|PUT catalog/register|{"NodeMeta":{"a":1}}
        400|decode failed|PUT catalog/register|{"Service":{"Port":"80"}}
        400|decode failed|PUT catalog/register|{"Check":{"Notes":1}}
        500|Must provide address|PUT catalog/register|{"Node":"new","SkipNodeUpdate":true}
        400|Invalid address|PUT catalog/register|{"Node":"n","Address":"a b"}
        501|service mesh|GET connect/ca/roots,GET health/connect/web,PUT config,GET discovery-chain/web
        501|does not support|GET /,GET /ui/,GET internal/ui/nodes,PUT agent/join/x,PUT acl/token,GET namespaces
        501|does not support|GET query,PUT event/fire/x,GET coordinate/nodes,GET snapshot,GET operator/raft
        501|this route|GET agent/metrics,GET agent/health/x
        501|partitions and peering|GET partitions,GET peerings
        """#)

    /// Each row has the statuses from an agent and from the catalog, a phrase, and fields of a service.
    private static let badServices = rows(
        #"""
        400|400|service mesh|"Kind":"connect-proxy"
        400|400|service mesh|"Connect":{"SidecarService":{}}
        400|400|service mesh|"Connect":{"Native":true}
        400|400|namespaces|"Namespace":"x"
        400|400|partitions|"Partition":"x"
        400|400|peering|"PeerName":"x"
        400|400|Unix socket|"SocketPath":"/run/x"
        400|400|several ports|"Ports":[{"Port":80}]
        400|500|Invalid service address|"Address":"0.0.0.0"
        400|400|Invalid address|"Address":"[fd00::8]"
        400|500|Invalid Service Meta|"Meta":{"consul-x":""}
        400|500|Invalid Service Meta|"Meta":{"a.b":""}
        400|500|Invalid Service Meta|"Meta":{"":""}
        400|400|decode failed|"Meta":[]
        400|400|decode failed|"Tags":"x"
        400|400|decode failed|"EnableTagOverride":1
        400|400|Invalid Weights|"Weights":{"Warning":1}
        400|400|"HealthCheck" is unknown|"HealthCheck":{"TCP":"h:1","Interval":"1s"}
        400|400|control characters|"ID":"a\tb"
        """#)

    /// Each row has a phrase, and fields of an agent's check.
    private static let badChecks = rows(
        #"""
        script checks|"Args":["true"],"Interval":"1s"
        Docker checks|"DockerContainerID":"x"
        alias checks|"AliasService":"x"
        UDP checks|"UDP":"h:1"
        H2PING checks|"H2PING":"h:1"
        TTL must be > 0|"Notes":"x"
        Status for checks|"TTL":"1h","Status":"fine"
        decode failed|"TTL":true
        "Stats" is unknown|"TTL":"1h","Stats":"passing"
        method must be one word|"HTTP":"http://h","Method":"GET /"
        bad percent-encoding|"HTTP":"http://u:%@h"
        Invalid check: tcp|"TCP":"h","Interval":"1s"
        TCPUseTLS|"TCP":"h:1","Interval":"1s","TCPUseTLS":true
        DisableRedirects|"HTTP":"http://h","Interval":"1s","DisableRedirects":true
        Invalid check|"TCP":"h:1"
        Invalid check|"TCP":"h:1","Interval":"1s","TTL":"1s"
        """#)

    /// Each row has the status, a phrase, and fields of a registration in the catalog.
    private static let badNodes = rows(
        #"""
        500|Bad node ID|"ID":"7"
        400|"HealthCheck" is unknown|"HealthCheck":{"Name":"c"}
        400|"State" is unknown|"Check":{"Name":"c","ServiceID":"a","State":"passing"}
        500|Must provide service name|"Service":{}
        500|Must provide check ID|"Check":{}
        500|does not match|"Check":{"Name":"c","Node":"other"}
        400|several services|"Checks":[{"Name":"c","ServiceID":"a"},{"Name":"d","ServiceID":"b"}]
        """#)

    private static let badFilters = [
        "Nothing == 1", "Port == x", "Port is empty", "Port contains 1", "Weights == 1", "\"ID\" == x", "ID", "ID ==",
        "ID == x y", "(ID == x", "ID is full", "ID has x", "ID == \"x", "ID == 1.2.3", "ID == !", "Meta. == x",
        "Meta[env] == x", "Meta[\"env\" == x", "ID == x and", "ID == \"\\q\"", "notID == x",
    ]

    private static func rows(_ table: String) -> [[String]] {
        table.split(separator: "\n").map { $0.split(separator: "|").map(String.init) }
    }

    func sendMalformed() throws {
        caller = .admin
        for _ in 0..<3 {
            let row = random.draw(from: ConsulScenario.refusals)
            let line = String(random.draw(from: row[2].split(separator: ",")))
            try call(Request(line, body: row.count > 3 ? row[3] : ""), Int(row[0]) ?? 0, row[1])
        }
        try chance(50) ? sendBadRegistration() : chance(50) ? sendBadFilter() : missRoute()
    }

    private func sendBadRegistration() throws {
        func toCatalog(_ fields: String) -> Request {
            Request("PUT catalog/register", body: #"{"Node":"n","Address":"h",\#(fields)}"#)
        }
        func toAgent(_ fields: String) -> Request {
            Request("PUT agent/service/register", body: #"{"Name":"s",\#(fields)}"#)
        }
        let (service, check) = (random.draw(from: Self.badServices), random.draw(from: Self.badChecks))
        try call(toAgent(service[3]), Int(service[0]) ?? 0, service[2])
        try call(toCatalog(#""Service":{"Service":"s",\#(service[3])}"#), Int(service[1]) ?? 0, service[2])
        try call(toAgent(#""Check":{\#(check[1])}"#), 400, check[0])
        let node = random.draw(from: ConsulScenario.badNodes)
        try call(toCatalog(node[2]), Int(node[0]) ?? 0, node[1])
    }

    private func sendBadFilter() throws {
        let line = pick("GET agent/services?filter=", "GET catalog/node/ext?filter=")
        for _ in 0..<3 {
            let text = random.draw(from: ConsulScenario.badFilters)
            try call(Request(line + ConsulScenario.escaped(text)), 500, "Failed to create boolean expression evaluator")
        }
        try call(Request(line + "ID+matches+x"), 400, "'matches'")
    }

    private func missRoute() throws {
        var (foreign, spaced) = (Request("GET kv/a"), Request("GET kv/a"))
        foreign.headers = ["Host: other.example"]
        spaced.headers = ["X-Consul-Namespace: x"]
        let (keys, refused) = ("allow: OPTIONS,GET,PUT,DELETE", Answer(405, phrase: "not allowed"))
        let cases: [(Request, Answer)] = [
            (Request("POST kv/a"), refused.adding(keys)), (Request("OPTIONS kv/a"), Answer.ok.adding(keys)),
            (Request("GET txn"), refused.adding("allow: OPTIONS,PUT")),
            (Request("HEAD kv/a"), Answer(405, type: Answer.text).adding(keys)), (Request("GET txn/x"), Answer(404)),
            (Request("GET /v2/kv/a"), Answer(404)),
            (Request("GET kv?keys"), Answer(301).adding("location: /v1/kv/?keys")),
            (Request("PUT kv//a/./b/../c%20d/?x"), Answer(301).adding("location: /v1/kv/a/c%20d/?x")),
            (Request("GET /../"), Answer(301).adding("location: /")), (foreign, Answer(403, phrase: "Host")),
            (spaced, Answer(400, phrase: "namespaces")),
        ]
        // A token in the query would be part of the location.
        caller = access.anonymous
        for _ in 0..<3 {
            let (request, answer) = random.draw(from: cases)
            try call(request) { _ in answer }
        }
    }
}

import ConcordAPI
import ConcordEndpoints
import ConcordEtcd
import ConcordGateway

typealias EtcdFixture = MemberFixture

private let endpoints = Endpoints(settings: EndpointSettings(version: "0", build: "0"))

extension MemberFixture {
    /// A client port that serves etcd's protocol.
    init() {
        self.init { gateway in
            let http = HTTPFrontEnd(endpoints, gateway)
            let settings = EtcdSettings { password, salt, _ in SHA256.digest((salt + password)[...]) }
            let etcd = EtcdFrontEnd(settings: settings, gateway)
            http.guest = HTTPGuest(
                etcd, largeBodyPaths: [], claims: EtcdFrontEnd.claims, caller: etcd.caller, serve: etcd.serve)
            return [http, etcd]
        }
    }
}

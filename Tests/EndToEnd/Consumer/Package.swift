// swift-tools-version: 6.3
import PackageDescription

// A package of a user of Concord. The script `run` builds it and sets these variables.
let url = Context.environment["CONSUMER_URL"] ?? ""
let trait = Context.environment["CONSUMER_TRAIT"] ?? "SocketTransport"
let version = Context.environment["CONSUMER_VERSION"] ?? "999.0.0"

let client = Target.Dependency.product(name: "ConcordClient", package: "concord")
let package = Package(
    name: "consumer",
    // SwiftPM applies its strictest rules to a dependency on a version.
    dependencies: [.package(url: url, exact: Version(stringLiteral: version), traits: [.init(name: trait)])],
    targets: [.executableTarget(name: "ReleasedAPI", dependencies: [client], swiftSettings: [.define(trait)])]
)
if version != "0.1.0" {
    package.targets.append(
        .executableTarget(name: "Scopes", dependencies: [client, .product(name: "ConcordTestKit", package: "concord")]))
}

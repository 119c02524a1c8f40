// swift-tools-version: 6.3
import PackageDescription

// A package of a user of Concord. test_package.py builds it and sets these variables.
let url = Context.environment["CONSUMER_URL"] ?? ""
let trait = Context.environment["CONSUMER_TRAIT"] ?? "SocketTransport"

let libraries = ["ConcordClient", "ConcordTestKit"].map { Target.Dependency.product(name: $0, package: "concord") }
let package = Package(
    name: "consumer",
    // SwiftPM applies its strictest rules to a dependency on a version.
    dependencies: [.package(url: url, exact: "999.0.0", traits: [.init(name: trait)])],
    targets: [.executableTarget(name: "Scopes", dependencies: libraries)]
)

internal import ConcordModel

/// The messages for a build that does not fit the feature level of its cluster.
enum FeatureLevelAdvice {
    static func refusal(ofCap cap: UInt16) -> String {
        "--feature-level-max is \(cap), and this build serves from level \(ModelLimits.featureLevelFloor) on: remove "
            + "the cap from all members while they still run the previous release, and upgrade once the level has "
            + "risen; or stop all members, and start them with this build and without the cap"
    }

    static func reason(_ level: UInt16) -> String {
        "the cluster is at feature level \(level), and this build (\(ServerConfiguration.build)) supports levels up to "
            + "\(ModelLimits.featureLevel)"
    }

    static let advice =
        "run the build that this member last ran, or a newer one: the feature level cannot be lowered, because "
        + "members have written data that older builds cannot read"
}

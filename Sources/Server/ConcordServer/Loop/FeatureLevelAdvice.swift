internal import ConcordModel

/// The messages logged when this build is too old for its cluster.
enum FeatureLevelAdvice {
    static func reason(_ level: UInt16) -> String {
        "the cluster is at feature level \(level), and this build (\(ServerConfiguration.build)) supports levels up to "
            + "\(ModelLimits.featureLevel)"
    }

    static let advice =
        "run the build that this member last ran, or a newer one: the feature level cannot be lowered, because "
        + "members have written data that older builds cannot read"
}

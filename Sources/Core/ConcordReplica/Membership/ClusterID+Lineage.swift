package import ConcordModel
package import ConcordRaft

extension ClusterID {
    package var lineage: ClusterLineage { ClusterLineage(rawValue) }

    package func succeeds(_ other: ClusterID) -> Bool { lineage.succeeds(other.lineage) }
}

import ConcordModel
package import ConcordReplica
import ConcordState

/// The part of a member's examination that needs no disk, socket or clock of its own, so that a simulation runs it too.
package final class Examiner {
    private var machineFaults: [MemberFault] = []
    private var isCountingMachines = false
    private var nextCount: UInt64 = 0
    private var nextSightings: UInt64 = 0
    /// What the member should report. `Diagnosis` finds the rest in the state.
    package private(set) var faults: [MemberFault] = []

    package init() {}

    /// Call this about once a second.
    package func examine(_ member: Member) {
        let gateway = member.gateway
        faults = gateway.member.isHealthy ? machineFaults : []
        gateway.logins.tend()
        if gateway.now >= nextSightings {
            nextSightings = gateway.now + DiagnosisLimits.sightingMilliseconds
            gateway.logSightings(to: member.replica.state)
        }
        guard gateway.now >= nextCount, !isCountingMachines else { return }
        nextCount = gateway.now + DiagnosisLimits.machinesMilliseconds
        let (state, wallMilliseconds) = (member.replica.state, gateway.wallMilliseconds)
        guard state.machinesCount > 0 || !machineFaults.isEmpty else { return }
        isCountingMachines = true
        gateway.offload(
            { (MemberFault.ofMachines(in: state, wallMilliseconds: wallMilliseconds), state.outdatedSightings()) },
            then: { [self, weak gateway] found in
                machineFaults = found.0
                gateway?.sightings.departures = found.1
                isCountingMachines = false
            })
    }
}

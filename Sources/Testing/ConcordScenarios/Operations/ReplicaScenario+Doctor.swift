import ConcordAPI
import ConcordBytes
import ConcordGateway
import ConcordModel
import ConcordRaft
import ConcordReplica
import ConcordScripted
import ConcordSimulator

// Compares what the doctor says of the members with the truth. See docs/reference/doctor.md.

/// What is really wrong with one machine.
private struct Ailments {
    /// The findings of anybody who hears it.
    var lines: Set<String> = []
    var isReliable = true
    var canRestart = true
}

/// The faults of one round of an examination, and what follows from them.
private struct Ward {
    let site: MeasuredCluster
    let observer: Int?
    var ailments: [Ailments]
    var lossyLink: Set<Int> = []

    var all: Range<Int> { ailments.indices }
    var voters: [Int] { all.filter { $0 != observer } }

    /// Whether neither the viewer hears a member, nor anybody whom the viewer hears.
    func seemsDown(_ member: Int, to viewer: Int) -> Bool {
        !all.contains { site.hears(viewer, $0) && site.hears($0, member) }
    }

    func lines(at viewer: Int) -> Set<String> {
        var lines: Set<String> = voters.count == 2 ? ["two_voters warning"] : []
        if !(site.leader.map { site.hears(viewer, $0) } ?? false) { lines.insert("no_leader error") }
        for member in all {
            if site.hears(viewer, member) { lines.formUnion(ailments[member].lines) }
            if seemsDown(member, to: viewer) { lines.insert("member_down error m\(member)") }
            for other in all where other > member && !site.areLinked(member, other) {
                if seemsDown(member, to: viewer) || seemsDown(other, to: viewer) { continue }
                lines.insert("link_down error m\(member) and m\(other)")
            }
        }
        return lines
    }

    /// Whether a quorum of sound voters remains that keep up with the leader and all reach each other.
    func mayStop(_ leaving: Int, under leader: Int) -> Bool {
        let sound = voters.filter { $0 != leaving && ailments[$0].isReliable && site.areLinked($0, leader) }
        let groups = (0..<1 << sound.count).map { bits in sound.indices.filter { bits >> $0 & 1 == 1 }.map { sound[$0] }
        }
        let remains = groups.contains { group in
            2 * group.count > voters.count
                && group.allSatisfy { one in group.allSatisfy { site.hears(one, $0) && lossyLink != [one, $0] } }
        }
        return ailments[leaving].canRestart && (leaving == observer || remains)
    }
}

extension ReplicaScenario {
    var doctorEpisodes: [Episode] {
        [
            Episode("each doctor finds what is wrong with machines and links, and who may stop", examineMembers),
            Episode("only four failed leaders within a minute are frequent elections", if: seed % 5 == 1, loseLeaders)
                .large,
            Episode("the doctor follows an upgrade", if: seed % 10 == 3, followUpgrade),
        ]
    }

    private func examineMembers() throws {
        let site = try MeasuredCluster(rotate(3, 4, 5, 3), seed: random.next()) { $0.slowDown() }
        let all = site.running
        let observer = chance(all.count == 4 ? 80 : 25) ? all.last : nil
        if let observer { try site.assign(observers: [observer]) }
        try site.run(4000)
        for _ in 0..<2 {
            var ward = Ward(site: site, observer: observer, ailments: all.map { _ in Ailments() })
            let healthy = ward.lines(at: 0)
            for member in all where chance(60) { ward.ailments[member] = drawAilments(of: member, in: ward) }
            drawOutages(in: &ward)
            // Nothing is missed for 4 s, of which one may have passed, and all is known after 7 s.
            try site.run(2900)
            try expectFindings(in: ward, atMost: Set(ward.ailments.flatMap(\.lines)).union(healthy))
            try site.run(200)
            try checkLeaveToStop(in: ward)
            let known = Set(site.running.flatMap(ward.lines))
            for _ in 0..<2 {
                try site.run(1300)
                try expectFindings(in: ward, atMost: known)
            }
            try site.run(1500)
            try expectFindings(in: ward)

            site.hosts = all.map { _ in MeasuredCluster.Host() }
            for member in all { site[member].inputs.append(.diskSpace(isFull: false)) }
            for member in site.down.sorted() { try site.restart(member) }
            try site.run(random.below(1000))
            try expectFindings(in: ward, atMost: known)
            ward.ailments = all.map { _ in Ailments() }
            for _ in 0..<2 {
                try site.run(2500)
                try expectFindings(in: ward)
            }
        }
    }

    /// - Parameter atMost: what may be found while the news spreads, besides the lack of a leader.
    private func expectFindings(in ward: Ward, atMost: Set<String>? = nil) throws {
        for viewer in atMost == nil ? ward.site.running : [random.draw(from: ward.site.running)] {
            let document = try ward.site.doctor(at: viewer)
            let severities = document.findings.map(\.severity)
            try expect(severities, severities.sorted(by: >), "the order of the findings")
            // Two clocks do not show which is wrong.
            let hasMedian = ward.all.count { ward.site.hears(viewer, $0) } > 2
            let wrong =
                atMost.map { document.lines.subtracting($0).subtracting(["no_leader error"]) }
                ?? document.lines.symmetricDifference(ward.lines(at: viewer))
            try require(
                wrong.allSatisfy { $0.hasPrefix("clock_skew") && (!hasMedian || atMost != nil) },
                "m\(viewer) is wrong about \(wrong.sorted()), and finds \(document.lines.sorted()); "
                    + "\(ward.site.down) are down, and the cuts are \(ward.site.hosts.map(\.unheardBy))")
        }
    }

    private func checkLeaveToStop(in ward: Ward) throws {
        guard let leader = ward.site.leader else { return }
        let cluster: ClusterDocument = try ward.site.get("/v1/cluster", at: leader)
        let report = try ward.site.doctor(at: leader)
        let goal = cluster.members.first(where: \.isLeader)?.matchIndex ?? .max
        for member in ward.all where ward.site.hears(leader, member) {
            guard let leaving = cluster.members.first(where: { $0.name == "m\(member)" }) else {
                throw Violation("m\(member) is not listed")
            }
            let verdict = StopVerdict(stopping: leaving, of: cluster, report, goal: goal, freshness: 3000)
            try expect(verdict.mayStop, ward.mayStop(member, under: leader), "the leave to stop, as in \(verdict)")
        }
    }

    private func drawOutages(in ward: inout Ward) {
        let site = ward.site
        for _ in 0..<pick(0, 0, 1, 1, 2) { site.kill(random.draw(from: site.running)) }
        guard site.running.count > 1, case let one = random.draw(from: site.running) else { return }
        let other = random.draw(from: site.running.filter { $0 != one })
        switch pick(0, 1, 1, 2, 3) {
        case 0: site.cut(one, other)
        case 1: site.hosts[one].unheardBy = [other]
        case 2:
            ward.lossyLink = [one, other]
            let trouble = PeerTrouble(.losesPackets(percent: 9), peer: "m\(other)", address: "m\(other):2")
            site.hosts[one].faults.append(MemberFault(trouble, at: "m\(one)"))
            ward.ailments[one].lines.insert("link_lossy warning m\(min(one, other)) and m\(max(one, other))")
        default: break
        }
    }

    /// Each measure is just beyond its bound or just within.
    private func drawAilments(of member: Int, in ward: Ward) -> Ailments {
        let (site, name, isIll) = (ward.site, "m\(member)", chance(65))
        var (host, ailments) = (site.hosts[member], Ailments())
        func finds(_ line: String) { if isIll { ailments.lines.insert("\(line) \(name)") } }
        func reports(_ fault: MemberFault, _ line: String) {
            host.faults.append(fault)
            ailments.lines.insert("\(line) \(name)")
        }
        switch random.below(member == ward.observer ? 13 : 10) {
        case 0:
            host.vitals.diskUsedBytes = 8 << 30
            host.vitals.diskFreeBytes = isIll ? 128 << 20 - 1 : 129 << 20
            finds("disk_low warning")
        case 1:
            host.vitals.syncMicroseconds = isIll ? 50_000 : 49_999
            finds("disk_slow warning")
        case 2:
            host.vitals.memoryBytes = 100 << 30
            host.vitals.residentBytes = isIll ? 86 << 30 : 84 << 30
            finds("memory_high warning")
        case 3:
            let (hours, severity) = pick((-1, "error"), (335, "warning"), (337, "notice"), (503, "notice"))
            host.vitals.certificateExpiry = UInt64(Int(site.wallMilliseconds / 1000) + 3600 * (isIll ? hours : 505))
            finds("certificate_expires \(severity)")
        case 4, 5:
            guard site.hosts.allSatisfy({ $0.clockError == 0 }) else { break }
            host.clockError = pick(-1, 1) * (isIll ? 30_100 : 29_900)
            finds("clock_skew warning")
        case 6:
            site[member].inputs.append(.diskSpace(isFull: isIll))
            finds("disk_full error")
            ailments.isReliable = !isIll
        case 7:
            host.checkedMilliseconds = isIll ? 6000 : 3500
            if isIll { reports(.diskHangs(at: name, milliseconds: 6000), "disk_hangs error") }
            ailments.isReliable = false
        case 8:
            reports(.limps(name, percent: 30), "member_limps warning")
            ailments.isReliable = false
        case 9:
            reports(.cannotRestart(name, because: "a file is gone"), "cannot_restart warning")
            ailments.canRestart = false
        default:
            host.limitMemory(toMebibytes: isIll ? 768 : 1024)
            finds("observer_small warning")
        }
        site.hosts[member] = host
        return ailments
    }

    private func loseLeaders() throws {
        let site = try MeasuredCluster(3, seed: random.next()) { $0.slowDown() }
        var failures: [UInt64] = []
        func check() throws {
            let lines: Set<String> = failures.count { $0 + 60_000 > site.now } < 4 ? [] : ["elections_frequent warning"]
            try expect(try site.doctor(at: pick(0, 1, 2)).lines, lines, "the findings after \(failures.count) failures")
        }
        while failures.count < 4, let leader = site.leader {
            switch pick(0, 0, 0, 1, 2) {
            case 0:
                failures.append(site.now)
                site.kill(leader)
            case 1: try site.stop(leader)
            default: try site.moveLead(to: (leader + 1) % 3)
            }
            try site.wait("another leader", in: 0...2500) { site.leader != nil }
            if site.down.contains(leader) { try site.restart(leader) }
            try site.run(2100)
            guard site.now < (failures.first ?? site.now) + 55_000 else { return }
            try check()
        }
        for age in [59_000, 61_000] as [UInt64] {
            try site.run((failures.first ?? site.now) + age - site.now)
            try check()
        }
    }

    private func followUpgrade() throws {
        let site = try MeasuredCluster(3, seed: random.next()) {
            $0.advertisedFeatureLevel = ModelLimits.featureLevelFloor
        }
        func expectLines(_ lines: Set<String>) throws {
            try site.run(2500)
            try expect(try site.doctor(at: 2).lines, lines, "the findings at the member that is upgraded first")
        }
        try expectLines(["level_held notice"])
        for position in [2, 1, 0] {
            try site.restart(position) { ($0.build, $0.advertisedFeatureLevel) = ("later", $0.featureLevel) }
            try expectLines(position == 0 ? [] : ["mixed_versions warning"])
        }
    }
}

import ConcordAPI
import ConcordModel
import ConcordReplica
import ConcordState

// Findings about the limits of the state, its history, its tables and its quotas.

extension Diagnosis {
    mutating func checkSpace() {
        checkState(.stateBytesMax, used: state.stateBytes, SizeText.text)
        checkState(.stateNodesMax, used: state.nodesCount) { "\($0) nodes" }
        checkHistory()
        for table in state.tables {
            guard let severity = Diagnosis.severity(table.used, of: table.limit) else { continue }
            let habit = table.setting == .clientsMax ? "Have programs reuse one client" : "Have it write less"
            add(
                "table_full", severity, subject: table.name,
                "The table of \(table.name) holds \(table.used) of \(table.limit). Beyond that, new ones are refused"
                    + (table.setting == nil ? "." : " with 429.") + heaviestUser(of: table.pool),
                advice: table.setting.map { "'concord top' shows who is busy. \(habit), or \(remedy(for: $0))." }
                    ?? "Remove those that are not needed. This limit is fixed.")
        }
        let tight = state.quotas.lazy.compactMap(Diagnosis.tightest).prefix(DiagnosisLimits.subjectsMax)
        for (prefix, text) in tight {
            // Only that tenant is affected, so the cluster has no error.
            add(
                "quota_full", .warning, subject: prefix, "\(prefix) \(text).",
                advice: "'concord du \(ShellWord.quoted(prefix))' shows what it holds, and "
                    + "'concord quota set' raises the quota.")
        }
    }

    private func heaviestUser(of pool: SharedPool?) -> String {
        guard let share = pool.flatMap(state.heaviestUser) else { return "" }
        let name = namesTokens ? "The token \(String(decoding: share.token, as: UTF8.self))" : "One token"
        return " \(share.token.isEmpty ? "A former token or the admin socket" : name) holds \(share.held) of the "
            + "\(share.pool.name), and lighter users have a margin."
    }

    /// The last percent may be too small for a write.
    private static func severity(_ used: UInt64, of limit: UInt64) -> DoctorFinding.Severity? {
        limit == 0 || used * 5 < limit * 4 ? nil : used * 100 < limit * 99 ? .warning : .error
    }

    private static func tightest(_ use: QuotaUse) -> (prefix: String, text: String)? {
        let (quota, size) = (use.quota, SizeText.text)
        if severity(use.bytes, of: quota.bytesMax) != nil {
            return (quota.prefix.text, "holds \(size(use.bytes)) of its quota of \(size(quota.bytesMax))")
        }
        if severity(use.keys, of: quota.keysMax) != nil {
            return (quota.prefix.text, "holds \(use.keys) of its quota of \(quota.keysMax) keys")
        }
        guard severity(use.writtenBytes, of: quota.writtenBytesPerMinuteMax) != nil else { return nil }
        return (
            quota.prefix.text, "is written faster than its quota of \(size(quota.writtenBytesPerMinuteMax)) a minute"
        )
    }

    private mutating func checkState(_ setting: Setting, used: UInt64, _ text: (UInt64) -> String) {
        let limit = state.setting(setting)
        guard var severity = Diagnosis.severity(used, of: limit) else { return }
        if setting == .stateBytesMax, used + state.setting(.valueBytesMax) > limit { severity = .error }
        add(
            "state_full", severity, subject: setting.name,
            "The state holds \(text(used)) of \(text(limit)). Writes that would go beyond are refused with 507."
                + heaviestUser(of: setting == .stateBytesMax ? .reserveBytes : .reserveNodes),
            advice: "'concord du' shows who holds it. Delete some, or \(remedy(for: setting)).")
    }

    private mutating func checkHistory() {
        let limit = state.historyBytesMax
        guard Diagnosis.severity(state.historyBytes, of: limit) != nil, let begin = state.historyBeginsAt else {
            return
        }
        let age = wallMilliseconds - min(wallMilliseconds, begin)
        if age < DiagnosisLimits.historyMillisecondsMin {
            add(
                "history_short", .warning,
                "The history has \(SizeText.text(limit)) and reaches back only \(Diagnosis.span(max(age, 1000))), so "
                    + "watchers that lag lose their place.",
                advice:
                    "To keep more, \(remedy(for: .historyBytesMax)). Or refuse a prefix's writes beyond a size a minute, "
                    + "as in 'concord quota set PREFIX --written \(max(limit >> 21, 1))MiB'.")
        } else if limit < state.chosen(.historyBytesMax) {
            add(
                "history_limited", .notice,
                "The members have room for \(SizeText.text(limit)) of history. It reaches back \(Diagnosis.span(age)).",
                advice: "To keep more, \(remedy(for: .historyBytesMax)).")
        }
    }

    /// The history grows to its limit whatever the state does, so it counts in full.
    mutating func checkRoom(ofObserver name: String, _ vitals: Vitals) {
        let needed = state.weight + state.historyBytesMax
        guard vitals.memoryRoom < min(needed, state.room.memoryBytes / 8 * 7) else { return }
        add(
            "observer_small", .warning, subject: name,
            "The observer \(name) has \(SizeText.text(vitals.memoryBytes)) of memory, and will stop as the data and its history grow.",
            advice:
                "Restart it with as much memory as the voters have, and at least \(SizeText.text(Vitals.memory(forRoom: needed)))."
        )
    }

    /// What raises a limit, which depends on what holds it down.
    private func remedy(for setting: Setting) -> String {
        guard state.setting(setting) < state.chosen(setting) else {
            let value = max(setting.defaultValue, min(2 * state.chosen(setting), setting.apiRange.upperBound))
            let isLowered = state.chosen(setting) < setting.defaultValue
            return
                "raise the limit\(isLowered ? ", which was set below its default" : ""), as in 'concord settings \(setting.name) \(value)'"
        }
        let known = members.filter(\.isVoter).compactMap { member in
            member.vitals.map { (name: member.name, vitals: $0) }
        }
        let memory = known.min { $0.vitals.presentRoom < $1.vitals.presentRoom }
        let disk = known.min { $0.vitals.diskRoom < $1.vitals.diskRoom }
        let isDisk =
            setting == .historyBytesMax
            ? disk?.vitals.diskRoom ?? .max < state.room.memoryBytes : state.room.diskBytes < state.room.memoryBytes
        if isDisk {
            return "free the members' disks"
                + (disk.map { " (\($0.name) has \(SizeText.text($0.vitals.diskFreeBytes)) left)" } ?? "")
        }
        guard let memory,
            memory.vitals.flags.contains(.hasMemoryLimit) || memory.vitals.presentRoom / 8 * 7 <= state.room.memoryBytes
        else {
            return "bring back or remove the members that are down"
        }
        let size = SizeText.text(memory.vitals.memoryBytes)
        let smallest = known.filter { $0.vitals.presentRoom == memory.vitals.presentRoom }.map(\.name)
        return
            "restart \(smallest.joined(separator: ", ")) with more memory than \(size), which is --memory or the limit "
            + "of a container or unit; twice the memory at least doubles the room"
    }
}

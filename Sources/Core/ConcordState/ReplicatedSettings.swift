package import ConcordModel

/// The settings that affect `apply`, and the room that may lower some of them. Both are changed through the log.
struct ReplicatedSettings: Equatable, Sendable {
    /// All settings by raw value.
    static let sorted = Setting.allCases.sorted { $0.rawValue < $1.rawValue }
    private static let stride = Int(sorted.last?.rawValue ?? 0) + 1

    /// The values in force by raw value, then the chosen ones, then the room. One array keeps a copy cheap.
    private var values = [UInt64](repeating: 0, count: 2 * stride + 3)

    init() {
        for setting in Setting.allCases { values[Self.stride + Int(setting.rawValue)] = setting.defaultValue }
        room = .unlimited
    }

    /// The value in force. Of the history's bytes, that is only what is kept however large the state is.
    @inline(__always)
    subscript(setting: Setting) -> UInt64 { values[Int(setting.rawValue)] }

    /// The value that the operator has set.
    func chosen(_ setting: Setting) -> UInt64 { values[Self.stride + Int(setting.rawValue)] }

    var room: Room {
        get {
            let start = 2 * Self.stride
            return Room(memoryBytes: values[start], diskBytes: values[start + 1], leastBytes: values[start + 2])
        }
        set {
            values[(2 * Self.stride)...] = [newValue.memoryBytes, newValue.diskBytes, newValue.leastBytes]
            for setting in Setting.allCases {
                values[Int(setting.rawValue)] = min(chosen(setting), newValue.share(of: setting))
            }
        }
    }

    /// - Parameter weight: the memory of the state.
    func historyBytesMax(beside weight: UInt64) -> UInt64 {
        let total = room.forHistory
        return min(chosen(.historyBytesMax), max(self[.historyBytesMax], total - min(total, weight)))
    }

    /// Returns the chosen settings that are available at a feature level, sorted by raw value.
    func all(at featureLevel: UInt16) -> [SettingValue] {
        Self.sorted.filter { $0.featureLevel <= featureLevel }.map { SettingValue($0, chosen($0)) }
    }

    /// Whether the setting is hashed and stored. From level 4 on, a new setting is only once it has been changed.
    @inline(__always) func isStored(_ setting: Setting, at featureLevel: UInt16) -> Bool {
        let level = setting.featureLevel
        return level <= featureLevel && (level < 4 || chosen(setting) != setting.defaultValue)
    }

    /// Updates the given settings atomically. Throws if one is out of range or listed twice.
    mutating func change(_ changes: [SettingValue]) throws(RefusalError) {
        var changed = self
        var seen: Set<Setting> = []
        for change in changes {
            guard change.setting.range.contains(change.value), seen.insert(change.setting).inserted else {
                throw RefusalError(.invalidRequest, number: change.value, setting: change.setting)
            }
            changed.values[Self.stride + Int(change.setting.rawValue)] = change.value
        }
        changed.room = room
        self = changed
    }
}

extension Room {
    /// The most that a setting can be in this room. These shares are rules of feature level 5.
    package func share(of setting: Setting) -> UInt64 {
        switch setting {
        case .stateBytesMax: forState / 8 * 5
        case .stateNodesMax: forState / 4 / StateLimits.uncountedNodeBytes
        case .idempotencyBytesMax: forState / 8
        case .historyBytesMax: forHistory / 8
        default: .max
        }
    }

    /// The least room whose shares hold a state.
    package static func bytes(holding bytes: UInt64, nodes: UInt64) -> UInt64 {
        max((bytes + 4) / 5 * 8, nodes * 4 * StateLimits.uncountedNodeBytes)
    }
}

import ConcordBytes
import ConcordModel

/// A dictionary that grows by splitting one small shard at a time (linear hashing; Litwin, 1980). `Dictionary` rehashes
/// all its keys at once, which takes longer than an election timeout for a million.
struct ShardedDictionary<Value> {
    private static var keysPerShard: Int { 512 }

    private var shards: [[Key: Value]] = [[:]]
    /// The largest power of two that is at most `shards.count`. The first `shards.count - base` shards are split.
    private var base = 1
    private(set) var count = 0

    var isEmpty: Bool { count == 0 }

    subscript(key: Key) -> Value? {
        get { shards[shard(of: key)][key] }
        _modify {
            if count >= shards.count * Self.keysPerShard { split() }
            let index = shard(of: key)
            let before = shards[index].count
            defer { count += shards[index].count - before }
            yield &shards[index][key]
        }
    }

    /// Removes and returns the contents of one shard that has any.
    mutating func takeSome() -> [Key: Value] {
        guard let index = shards.lastIndex(where: { !$0.isEmpty }) else { return [:] }
        count -= shards[index].count
        return exchange(&shards[index], with: [:])
    }

    private func shard(of key: Key) -> Int {
        guard shards.count > 1 else { return 0 }
        // CRC-32C is linear, so similar paths would share their low bits without the multiplication.
        let hash = Int(truncatingIfNeeded: (UInt64(CRC32C.checksum(key.bytes)) &* 0x9E37_79B9_7F4A_7C15) >> 32)
        let index = hash & (2 * base - 1)
        return index < shards.count ? index : index - base
    }

    private mutating func split() {
        let index = shards.count - base
        let entries = shards[index]
        shards[index] = [:]
        shards.append([:])
        if shards.count == 2 * base { base *= 2 }
        for (key, value) in entries { shards[shard(of: key)][key] = value }
    }
}

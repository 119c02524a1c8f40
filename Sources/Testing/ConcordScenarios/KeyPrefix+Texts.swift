import ConcordModel

extension KeyPrefix {
    /// - Parameter text: a valid prefix in the notation of the manual.
    init(_ text: String) {
        guard let prefix = KeyPrefix(text: Array(text.utf8)) else { preconditionFailure("\(text) is no prefix") }
        self = prefix
    }
}

extension Operation {
    /// Without a limit, this removes the quota.
    static func setQuota(of prefix: String, bytes: UInt64 = 0, keys: UInt64 = 0, pace: UInt64 = 0) -> Operation {
        .capacity(.setQuota(Quota(KeyPrefix(prefix), bytesMax: bytes, keysMax: keys, writtenBytesPerMinuteMax: pace)))
    }
}

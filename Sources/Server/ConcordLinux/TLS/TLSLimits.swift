package enum TLSLimits {
    /// The size of a file with a certificate chain or a key. It keeps each handshake flight within the send buffer of a
    /// new connection.
    package static let identityFileBytesMax = 32 << 10
    /// The size of a file of authorities, several times that of Debian's bundle.
    package static let authoritiesFileBytesMax = 1 << 20
    /// How much the other side may send without completing the handshake.
    package static let handshakeBytesMax = 64 << 10
    /// How many handshake messages and alerts one read may cause. A handshake has about a dozen, whereas a buffer full
    /// of key updates would stall the event loop.
    package static let controlMessagesMax: Int32 = 32
    /// The plaintext of one record (RFC 8446 §5.1).
    static let recordBytesMax = 16 << 10
    /// How much plaintext is encrypted ahead of the socket. With their overhead, the records fit one of the kernel's
    /// packets of 64 KiB, whereas four full ones would need a second for their last bytes.
    static let encryptedBytesMax = 63 << 10
    /// A common name has at most 64 characters (RFC 5280, appendix A).
    static let nameBytesMax = 256
}

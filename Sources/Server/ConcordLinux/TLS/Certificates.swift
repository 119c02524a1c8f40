internal import CConcordLinux

// Safe here and below: each class owns its OpenSSL object until deinit, and buffers are passed with their lengths.

/// The facts of an X.509 certificate that Concord uses.
package struct Certificate: Equatable, Sendable {
    /// The subject's common name, if it has exactly one. If it has none, the SPIFFE ID.
    package let name: String?
    /// The whole subject, in the form of RFC 2253.
    let subject: [UInt8]?
    /// The period of validity, in Unix seconds.
    package let notBefore: Int64
    package let notAfter: Int64
    let keyDigest: [UInt8]?
    /// The last 48 bits of the serial number.
    let stamp: UInt64
    /// The DNS names of the first certificate in a list, if it has neither a common name nor a SPIFFE ID.
    let standInNames: [String]

    /// Whether it identifies this member: by its name or, if it has none, by a DNS name such as `MEMBER.example.com`.
    /// A wildcard identifies nobody.
    func identifies(member: String) -> Bool {
        if let name { return name == member }
        return !member.contains("*") && standInNames.contains { $0 == member || $0.prefix { $0 != "." } == member }
    }

    /// In milliseconds since 1970. Concord's authority backdates its certificates, and keeps the true time in the serial
    /// number. For any other, the start of the validity is the best that is known. It counts as the end of its
    /// second, so that a script can issue a certificate right after a revocation.
    package var issuedAt: UInt64 {
        Int64(stamp / 1000) == notBefore + CertificateAuthority.backdateSeconds
            ? stamp : UInt64(clamping: notBefore) * 1000 + 999
    }

    /// The current time in Unix seconds.
    package static var now: Int64 { Int64(SystemClock.wallMilliseconds() / 1000) }

    static func all(in list: OpaquePointer) -> [Certificate] {
        (0..<(unsafe concord_certificates_count(list))).map { index in
            let name = unsafe OpenSSL.bytes(capacity: TLSLimits.nameBytesMax) {
                unsafe concord_certificate_name(list, index, $0, $1)
            }
            let hasCommonName = unsafe concord_certificate_has_common_name(list, index) != 0
            let isNameless = index == 0 && name == nil && !hasCommonName
            return unsafe Certificate(
                name: name.flatMap { String(validating: $0, as: UTF8.self) },
                subject: OpenSSL.bytes(capacity: 1024) { unsafe concord_certificate_subject(list, index, $0, $1) },
                notBefore: concord_certificate_not_before(list, index),
                notAfter: concord_certificate_not_after(list, index),
                keyDigest: OpenSSL.bytes(capacity: 32) { unsafe concord_certificate_key_digest(list, index, $0, $1) },
                stamp: concord_certificate_stamp(list, index),
                standInNames: isNameless ? hosts(ofFirstIn: list, withAddresses: false) : [])
        }
    }

    static func hosts(ofFirstIn list: OpaquePointer, withAddresses: Bool) -> [String] {
        let bytes = unsafe OpenSSL.bytes(capacity: TLSLimits.identityFileBytesMax) {
            unsafe concord_certificate_host_names(list, withAddresses ? 1 : 0, $0, $1)
        }
        return (bytes ?? []).split(separator: 0).map { String(decoding: $0, as: UTF8.self) }
    }
}

/// One or more parsed certificates.
@safe final class CertificateList {
    let handle: OpaquePointer

    init(_ file: PEMFile) throws(SystemError) {
        let text = try file.text(containing: "CERTIFICATE")
        guard let handle = unsafe concord_certificates_parse(text, Int32(text.count)) else {
            throw file.failure("a certificate is damaged or incomplete (\(OpenSSL.lastError))")
        }
        unsafe self.handle = handle
    }

    deinit { unsafe concord_certificates_free(handle) }

    var certificates: [Certificate] { unsafe Certificate.all(in: handle) }

    /// The alternative names of the first certificate.
    func hosts(withAddresses: Bool) -> [String] {
        unsafe Certificate.hosts(ofFirstIn: handle, withAddresses: withAddresses)
    }
}

@safe final class PrivateKey {
    let handle: OpaquePointer

    /// Generates an ECDSA key on P-256.
    init() throws(SystemError) {
        guard let handle = unsafe concord_key_generate() else { throw OpenSSL.failure("generate a key") }
        unsafe self.handle = handle
    }

    init(_ file: PEMFile) throws(SystemError) {
        let text = try file.text(containing: "PRIVATE KEY")
        guard let handle = unsafe concord_key_parse(text, Int32(text.count)) else {
            throw file.failure("the key is damaged or incomplete (\(OpenSSL.lastError))")
        }
        unsafe self.handle = handle
    }

    deinit { unsafe concord_key_free(handle) }
}

/// A certificate, followed by any intermediate authorities, and its private key.
package struct TLSIdentity: Equatable, Sendable {
    package var certificate: PEMFile
    package var key: PEMFile

    package init(certificate: PEMFile, key: PEMFile) {
        self.certificate = certificate
        self.key = key
    }

    /// Parses both files, and checks that they belong together and are valid at `now`.
    func parse(now: Int64) throws(SystemError) -> (chain: CertificateList, key: PrivateKey) {
        let chain = try CertificateList(certificate)
        let parsedKey = try PrivateKey(key)
        guard unsafe concord_certificates_match_key(chain.handle, parsedKey.handle) != 0 else {
            throw key.failure("the key does not belong to the first certificate in \(certificate.path)")
        }
        let own = chain.certificates[0]
        guard now <= own.notAfter else { throw certificate.failure("the certificate has expired") }
        guard now >= own.notBefore else {
            throw certificate.failure("the certificate is not valid yet; check this machine's clock")
        }
        return (chain, parsedKey)
    }
}

enum OpenSSL {
    static var lastError: String { unsafe String(cString: concord_tls_error()) }

    static func failure(_ operation: String) -> SystemError { SystemError(operation: operation, text: lastError) }

    /// Returns the bytes that `fill` writes, or `nil` if it reports none.
    static func bytes(capacity: Int, _ fill: (UnsafeMutablePointer<UInt8>, Int32) -> Int32) -> [UInt8]? {
        var bytes = [UInt8](repeating: 0, count: capacity)
        let count = unsafe fill(&bytes, Int32(capacity))
        return count > 0 ? Array(bytes[..<Int(count)]) : nil
    }
}

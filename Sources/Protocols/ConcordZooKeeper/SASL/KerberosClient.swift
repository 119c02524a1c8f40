/// The client's side of a Kerberos login (RFC 4752 §3.1), with which a copy reaches an ensemble.
///
/// An empty field stands for Kerberos' default, such as the tickets that `kinit` has left.
package struct KerberosClient: Equatable, Sendable {
    package let principal: String
    package let keytab: String
    package let cache: String

    /// Reads the options of `Krb5LoginModule` in the section `Client` of a JAAS file.
    /// - Returns: `nil` if the section asks for neither a keytab nor a cache of tickets.
    package static func read(jaas file: [UInt8]) throws(SASLUsers.Failure) -> KerberosClient? {
        let options = try SASLUsers.options(in: "Client", of: file)
        func option(_ name: String) -> String {
            String(decoding: options.last { $0.name.elementsEqual(name.utf8) }?.value ?? [], as: UTF8.self)
        }
        let usesKeytab = option("useKeyTab").lowercased() == "true"
        let usesCache = option("useTicketCache").lowercased() == "true"
        guard usesKeytab || usesCache else { return nil }
        var keytab = usesKeytab ? option("keyTab") : ""
        // MIT's library knows this prefix only in capitals.
        if keytab.prefix(5).lowercased() == "file:" { keytab = "FILE:" + keytab.dropFirst(5) }
        guard usesCache || !keytab.isEmpty else {
            throw SASLUsers.Failure(reason: #"has useKeyTab=true without keyTab="FILE""#)
        }
        return KerberosClient(principal: option("principal"), keytab: keytab, cache: option("ticketCache"))
    }

    /// Returns the answer to the server's last challenge, which offers security layers.
    package static func answer(offer: [UInt8], in context: some KerberosContext) throws(KerberosFailure) -> [UInt8] {
        let layers = try context.unwrap(offer)
        guard layers.count == 4, layers[0] & 1 == 1 else { throw KerberosFailure("the server wants a security layer") }
        return try context.wrap(KerberosLogin.noLayer)
    }
}

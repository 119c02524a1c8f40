import ConcordBytes
package import ConcordText

/// The members of an instance's stored document, which is an encoded `InstanceContent`.
package struct InstanceFields: Sendable {
    package private(set) var address = TrustedJSON()
    package private(set) var port = TrustedJSON()
    package private(set) var weight = TrustedJSON()
    package private(set) var tags = TrustedJSON()
    package private(set) var metadata = TrustedJSON()
    package private(set) var zone = TrustedJSON()
    /// What only Consul's API shows.
    package private(set) var consul = TrustedJSON()

    package init(_ document: [UInt8] = []) {
        TrustedJSON(document).forEachMember { name, value in
            switch name {
            case _ where document.matches("address", in: name): address = value
            case _ where document.matches("port", in: name): port = value
            case _ where document.matches("weight", in: name): weight = value
            case _ where document.matches("tags", in: name): tags = value
            case _ where document.matches("metadata", in: name): metadata = value
            case _ where document.matches("zone", in: name): zone = value
            case _ where document.matches("consul", in: name): consul = value
            default: break
            }
        }
    }
}

extension ServiceInstanceView {
    /// Where to reach the instance, or `nil` if it is not listed.
    package var listedAddress: (host: ArraySlice<UInt8>, port: UInt16, weight: UInt32)? {
        guard isListed, case let fields = InstanceFields(document), let host = fields.address.string else { return nil }
        return (host[...], fields.port.integer() ?? 0, fields.weight.integer() ?? 1)
    }
}

/// One rule in a policy of Consul's ACLs, such as `key_prefix "app/" { policy = "read" }` or `operator = "read"`.
package struct ConsulRule: Equatable, Sendable {
    package struct Fault: Error {
        package let reason: String
    }

    /// Without `_prefix`.
    package let resource: String
    package let isPrefix: Bool
    package let name: [UInt8]
    package let policy: String

    package init(_ resource: String, isPrefix: Bool, name: String, policy: String) {
        self.resource = resource
        self.isPrefix = isPrefix
        self.name = Array(name.utf8)
        self.policy = policy.lowercased()
    }

    /// Reads the `Rules` of a policy, in HCL or JSON. A block that it does not understand has an empty `policy`.
    package static func parse(_ bytes: [UInt8]) throws(Fault) -> [ConsulRule] {
        let root: FileValue
        do {
            let isJSON = bytes.first { $0 > 0x20 } == UInt8(ascii: "{")
            root = isJSON ? try FileValue(json: bytes) : try HCLReader.read(bytes)
        } catch {
            throw Fault(reason: "line \(error.line): \(error.reason)")
        }
        return root.members.flatMap { word, value -> [ConsulRule] in
            let isPrefix = word.lowercased().hasSuffix("_prefix")
            let resource = String(word.lowercased().dropLast(isPrefix ? 7 : 0))
            if let policy = value.text { return [ConsulRule(resource, isPrefix: true, name: "", policy: policy)] }
            return value.elements.flatMap(\.members).flatMap { name, body in
                body.elements.map {
                    ConsulRule(resource, isPrefix: isPrefix, name: name, policy: $0["policy"]?.text ?? "")
                }
            }
        }
    }
}

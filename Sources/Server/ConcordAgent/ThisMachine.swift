internal import ConcordAPI
internal import ConcordLinux
internal import ConcordModel
internal import ConcordText

// What the agent finds out about its machine without storing anything.

extension MachineIdentity {
    /// Machines from one image often share /etc/machine-id, and containers have none, so the id also has a MAC address.
    /// Only hashes leave the machine, as machine-id(5) asks.
    /// - Parameter given: the operator's word for the machine, which replaces both.
    init(ofThisMachineCalled given: String?) {
        func read(_ path: String) -> [UInt8] { (try? Descriptor.reading(path).read(count: 256)) ?? [] }
        func hash(_ bytes: [UInt8]) -> UInt64 {
            SHA256.digest(("concord machine ".utf8 + bytes)[...]).prefix(8).reduce(0) { $0 << 8 | UInt64($1) }
        }
        let folder = "/sys/class/net"
        let interfaces = ((try? Directory(folder).list()) ?? []).map { name in
            NetworkInterface(
                name, address: read("\(folder)/\(name)/address"),
                isDevice: !read("\(folder)/\(name)/device/uevent").isEmpty)
        }
        let address = NetworkInterface.mostLasting(of: interfaces)?.address ?? []
        self.init(
            id: hash(given.map { Array($0.utf8) } ?? read("/etc/machine-id") + address),
            boot: hash(read("/proc/sys/kernel/random/boot_id")))
    }
}

/// Whether one of the machine's interfaces has the address; `nil` if that cannot be told.
func isLocalAddress(_ host: String) -> Bool? {
    SocketAddress.literal(HostAndPort(host: host, port: 0)).flatMap(isLocal)
}

/// Whether one of the members runs on this machine; `nil` if that cannot be told. It asks the name server.
func hostsMember(of members: [MemberURL]) -> Bool? {
    let found = members.flatMap { member -> [Bool?] in
        (try? SocketAddress.resolve(HostAndPort(host: member.address.host, port: 0)))?.map(isLocal) ?? [nil]
    }
    return found.contains(true) ? true : found.isEmpty || found.contains(nil) ? nil : false
}

private func isLocal(_ address: SocketAddress) -> Bool? {
    do throws(SystemError) {
        _ = try DatagramSocket(address, name: "an address of this machine")
        return true
    } catch {
        return error.isAddressUnavailable ? false : nil
    }
}

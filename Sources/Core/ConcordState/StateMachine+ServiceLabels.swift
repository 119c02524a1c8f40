import ConcordModel

extension StateMachine {
    /// Returns the name of the service that a lower-case DNS label stands for.
    ///
    /// That is the label itself, unless no service has this name and exactly one matches it when case is ignored and
    /// dots are read as hyphens. The cost depends on the label's length, not on the number of services.
    package func service(labelled label: [UInt8]) -> [UInt8] {
        if hasKey(startingWith: ServiceInstanceKey.prefix(of: label)) { return label }
        let prefixes = prefixes(spelling: label, readsDotsAsHyphens: true, where: hasKey)
        return prefixes.count == 1 ? Array(prefixes[0].dropFirst(ServiceInstanceKey.root.count).dropLast()) : label
    }

    /// Returns the services that a name in Consul's API stands for.
    ///
    /// Consul ignores case, so these are all its spellings. But rights tell spellings apart, so with access control it is
    /// the name itself, unless no service has it and exactly one differs only in case.
    package func consulServices(named name: [UInt8]) -> [[UInt8]] {
        let members = name.folded == ConsulLimits.memberService ? [ConsulLimits.memberService] : []
        func service(_ prefix: [UInt8]) -> [UInt8] { Array(prefix.dropFirst(ServiceInstanceKey.root.count).dropLast()) }
        guard isAccessEnabled else {
            return members + spellings(of: name).map(service).filter { !members.contains($0) }
        }
        if hasKey(startingWith: ServiceInstanceKey.prefix(of: name)) { return [name] }
        guard members.isEmpty else { return members }
        let prefixes = prefixes(spelling: name.folded, readsDotsAsHyphens: false, where: hasKey)
        return prefixes.count == 1 ? [service(prefixes[0])] : [name]
    }

    /// Returns the key prefixes of the services, present or in the history, that have this name when case is ignored.
    func spellings(of name: [UInt8]) -> [[UInt8]] {
        let found = prefixes(spelling: name.folded, readsDotsAsHyphens: false) { prefix in
            hasKey(startingWith: prefix)
                || tree.tombstones.record(at: tree.tombstones.seek(prefix))?.keyBytes.starts(with: prefix) == true
        }
        return found.isEmpty ? [ServiceInstanceKey.prefix(of: name)] : found
    }

    /// Returns nothing if there are too many spellings.
    private func prefixes(spelling label: [UInt8], readsDotsAsHyphens: Bool, where isUsed: ([UInt8]) -> Bool)
        -> [[UInt8]]
    {
        var prefixes = [ServiceInstanceKey.root]
        for byte in label + [Key.separator] {
            var spellings = [byte]
            if (UInt8(ascii: "a")...UInt8(ascii: "z")).contains(byte) { spellings.append(byte - 0x20) }
            if byte == UInt8(ascii: "-"), readsDotsAsHyphens { spellings.append(UInt8(ascii: ".")) }
            prefixes = prefixes.flatMap { prefix in spellings.map { prefix + [$0] } }.filter(isUsed)
            guard (1...StateLimits.labelSpellingsMax).contains(prefixes.count) else { return [] }
        }
        return prefixes
    }

    private func hasKey(startingWith prefix: [UInt8]) -> Bool {
        guard let record = tree.nodes.record(at: tree.nodes.seek(prefix)) else { return false }
        return record.keyBytes.starts(with: prefix)
    }
}

import ConcordModel

extension StateMachine {
    /// Returns the name of the service that a lower-case DNS label stands for.
    ///
    /// That is the label itself, unless no service has this name and exactly one matches it when case is ignored and
    /// dots are read as hyphens.
    package func service(labelled label: [UInt8]) -> [UInt8] {
        guard !hasService(label) else { return label }
        let dot = UInt8(ascii: ".")
        let names = spellings(like: label).filter { zip(label, $0).allSatisfy { $0 != dot || $1 == dot } }
        return names.count == 1 ? names[0] : label
    }

    /// Returns the services that a name in Consul's API stands for.
    ///
    /// Consul ignores case, so these are all its spellings. But rights tell spellings apart, so with access control it is
    /// the name itself, unless no service has it and exactly one differs only in case.
    package func consulServices(named name: [UInt8]) -> [[UInt8]] {
        let members = name.folded == ConsulLimits.memberService ? [ConsulLimits.memberService] : []
        guard isAccessEnabled else { return members + spellings(of: name).filter { !members.contains($0) } }
        if hasService(name) { return [name] }
        guard members.isEmpty else { return members }
        let names = spellings(of: name)
        return names.count == 1 ? names : [name]
    }

    /// Returns the services that have this name when case is ignored, or else the name itself.
    func spellings(of name: [UInt8]) -> [[UInt8]] {
        let folded = name.folded
        let found = spellings(like: name).filter { $0.folded == folded }
        return found.isEmpty ? [name] : found
    }

    /// Returns nothing if there are too many spellings.
    private func spellings(like name: [UInt8]) -> [[UInt8]] {
        var found: [[UInt8]] = []
        tree.services.spellings.forEach(startingWith: ServiceIndex.spellingsPrefix(of: name)) { record in
            found.append(record.target)
            return found.count <= StateLimits.labelSpellingsMax
        }
        return found.count <= StateLimits.labelSpellingsMax ? found : []
    }

    private func hasService(_ name: [UInt8]) -> Bool { tree.services.tallies.find(name + [Key.separator]) != nil }
}

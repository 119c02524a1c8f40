import ConcordBytes
import ConcordReference
import ConcordServiceFiles

/// A service file, with what its author meant it to say.
struct DrawnFile {
    var services: [DrawnService] = []
    /// A check outside a service. Its file has nothing else.
    var check: DrawnCheck?
    var serviceID: String?
    var saved: SavedFile
    var isBad = false
    /// The line that the complaint about a bad file must name, if there is only one.
    var badLine: Int?
}

/// Draws services, checks and their files.
struct LifeAuthor {
    static let serviceFiles = ["a.json", "b.hcl", "c.HCL"]
    static let checkFiles = ["x.hcl", "y.json"]
    static let filedNames = ["f0", "f1", "f2", "f3", "f4"]
    /// The service whose file has a token.
    static let guardedName = "f3"

    private static let notes = [
        "plain", "a \"b\" \\ c", "é ✓", "${f(\"{x}\")}", "one\n  two END\n", "one\n", "# no // comment /*",
    ]

    let token: String
    private var writer: ServiceFileWriter
    private var serial = 1000
    /// All checks so far, by their targets.
    private(set) var checks: [Int: DrawnCheck] = [:]

    init(seed: UInt64, token: String) {
        writer = ServiceFileWriter(random: SeededRandom(seed: seed))
        self.token = token
    }

    private mutating func chance(_ percent: UInt64) -> Bool { writer.random.chance(percent: percent) }

    private mutating func draw<Element>(_ elements: [Element]) -> Element {
        elements[Int(writer.random.below(UInt64(elements.count)))]
    }

    mutating func newPort() -> Int {
        serial += 1
        return serial
    }

    // MARK: Services

    mutating func check(_ kinds: [DrawnCheck.Kind], isConsul: Bool, id: String?, ofProgram: Bool = false) -> DrawnCheck
    {
        var check = DrawnCheck(target: newPort(), kind: draw(kinds), isConsul: isConsul, id: id)
        check.fall = draw([nil, 1, 2])
        check.rise = draw([nil, 1, 3])
        check.timeout = draw([nil, 700])
        check.interval = draw([1000, 1000, 1000, 1500])
        check.startsPassing = chance(check.kind == .ttl ? 70 : 30)
        check.isVariant = chance(40)
        check.isOnOwnAddress = ofProgram && chance(50)
        check.argument = draw(Self.notes)
        checks[check.target] = check
        return check
    }

    mutating func service(_ name: String, isConsul: Bool, ofProgram: Bool = false) -> DrawnService {
        var service = DrawnService(name: name, isConsul: isConsul, port: newPort())
        if !ofProgram, chance(30) { service.id = "\(name)-1" }
        service.address = draw([nil, nil, nil, "192.0.2.7"])
        service.note = draw(Self.notes)
        service.weight = draw([nil, 9])
        let kinds = DrawnCheck.Kind.allCases.filter { $0 != .command || !ofProgram }
        for position in 0..<draw([0, 1, 1, 2, 2]) {
            let isShared = isConsul && !ofProgram && position == 0 && chance(40)
            let id = isShared ? DrawnCheck.sharedID : isConsul && chance(50) ? nil : "\(name)-c\(position)"
            service.checks.append(
                check(isShared ? [.tcp, .command] : kinds, isConsul: isConsul, id: id, ofProgram: ofProgram))
        }
        return service
    }

    // MARK: Files

    /// - Parameter names: of the services that no other file has.
    mutating func file(_ path: String, of names: [String]) -> DrawnFile {
        let isConsul = chance(60)
        let count = isConsul || path.hasSuffix(".json") ? draw([1, 2]) : 1
        let chosen = chance(50) ? names.prefix(count) : names.suffix(count)
        return file(path, with: chosen.map { service($0, isConsul: isConsul) })
    }

    mutating func file(_ path: String, with services: [DrawnService]) -> DrawnFile {
        let text = text(path, services.map { members(of: $0) }, isConsul: services[0].isConsul)
        return DrawnFile(services: services, saved: SavedFile(path: path, text: text))
    }

    mutating func file(_ path: String, checking serviceID: String?) -> DrawnFile {
        let kinds = DrawnCheck.Kind.allCases.filter { $0 != .ttl || serviceID != nil }
        let check = check(kinds, isConsul: true, id: (serviceID == nil ? "node-" : "") + path.prefix(1))
        let text = text(path, check: members(of: check, serviceID))
        return DrawnFile(check: check, serviceID: serviceID, saved: SavedFile(path: path, text: text))
    }

    /// Returns a version that must be refused. Its services have other ports, so that any use of it shows.
    mutating func spoil(_ good: DrawnFile) -> DrawnFile {
        let (path, isConsul) = (good.saved.path, good.services.first?.isConsul ?? true)
        var parts = good.services.map { members(of: $0).merging(["port": .number(1)]) { $1 } }
        if let check = good.check { parts = [members(of: check, good.serviceID)] }
        let last = parts.count - 1
        var bad = DrawnFile(saved: SavedFile(path: path, unreadable: "permission denied"), isBad: true)
        var damage: (String) -> String? = { $0 }
        switch writer.random.below(12) {
        case 0: return bad
        case 1: damage = { _ in " \n" }
        // The agent cannot read a file that is too large or no text.
        case 2...4: damage = { _ in nil }
        case 5: damage = { $0.prefix(upTo: $0.lastIndex(of: "}") ?? $0.startIndex) + "\n\"" }
        case 6: parts[last]["connect"] = .object(["sidecar_service": .object([:])])
        case 7 where good.check == nil && (isConsul || path.hasSuffix(".json")): parts.append(parts[0])
        case 8 where good.check == nil:
            let checks = (0..<9).map { check([.tcp], isConsul: isConsul, id: "many\($0)").members(address: "") }
            parts[last]["check"] = nil
            parts[last]["checks"] = .array(checks.map(JSON.object))
        default: parts[last]["typo"] = .bool(true)
        }
        let text = good.check == nil ? text(path, parts, isConsul: isConsul) : text(path, check: parts[0])
        let lines = text.utf8.split(separator: 0x0A, omittingEmptySubsequences: false)
        bad.badLine = lines.firstIndex { $0.contains("typo".utf8) }.map { $0 + 1 }
        if let damaged = damage(text) { bad.saved = SavedFile(path: path, text: damaged) }
        return bad
    }

    private mutating func members(of service: DrawnService) -> [String: JSON] {
        var members = service.members(address: "")
        if service.name == Self.guardedName { members["token"] = token.json }
        guard service.isConsul else {
            members["service"] = service.name.json
            members["id"] = service.id?.json
            return members
        }
        if service.weight == nil, chance(30) { members["weights"] = .object(["warning": .number(2)]) }
        if service.checks.count == 1, chance(50) {
            let checks = members.removeValue(forKey: "checks")
            members["check"] = checks?.elements.first
        }
        return members
    }

    private mutating func members(of check: DrawnCheck, _ serviceID: String?) -> [String: JSON] {
        var members = check.members(address: "")
        members[draw(["service_id", "ServiceID"])] = serviceID?.json
        if chance(30) {
            let id = members.removeValue(forKey: "id")
            members["name"] = id
        }
        return members
    }

    private mutating func text(_ path: String, _ services: [[String: JSON]], isConsul: Bool) -> String {
        let isSingle = services.count == 1 && (!isConsul || chance(50))
        let value = isSingle ? JSON.object(services[0]) : .array(services.map(JSON.object))
        let whole = isConsul ? JSON.object([isSingle ? "service" : "services": value]) : value
        return writer.text(of: whole, asHCL: !path.hasSuffix(".json"))
    }

    private mutating func text(_ path: String, check: [String: JSON]) -> String {
        let whole = JSON.object(chance(50) ? ["check": .object(check)] : ["checks": .array([.object(check)])])
        return writer.text(of: whole, asHCL: !path.hasSuffix(".json"))
    }
}

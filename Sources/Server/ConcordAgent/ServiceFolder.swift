internal import ConcordConsul
internal import ConcordDrivers
internal import ConcordLinux
internal import ConcordModel

/// The services that the files of a folder define. A file that turns bad keeps those that it had.
struct ServiceFolder {
    private let path: String?
    private var files: [String: [ServiceFile.Service]] = [:]
    /// Whether every file has been read well at some time, so that a service which none of them has is not wanted.
    private(set) var isComplete = false

    init(_ path: String?) { self.path = path }

    var services: [(file: String, service: ServiceFile.Service)] {
        files.sorted { $0.key < $1.key }.flatMap { file, services in services.map { (file, $0) } }
    }

    mutating func load(machine: [UInt8], address: String, log: Logger) {
        func complain(of file: String, line: Int, _ reason: String) {
            log.error(
                "service_file_refused",
                [("file", .text(file)), ("line", .number(UInt64(line))), ("reason", .text(reason))])
        }
        let names: [String]
        do throws(SystemError) {
            names = try path.map { path throws(SystemError) in try Directory(path).list() } ?? []
        } catch {
            return complain(of: path ?? "", line: 0, "\(error)")
        }
        let earlier = files
        files = [:]
        isComplete = true
        for name in names where !name.hasPrefix(".") {
            let file = "\(path ?? "")/\(name)"
            if name.lowercased().hasSuffix(".hcl") { complain(of: file, line: 1, "HCL is not read; write it as JSON") }
            guard name.lowercased().hasSuffix(".json") else { continue }
            do throws(ServiceFile.Failure) {
                files[file] = try read(file, machine: machine, address: address)
            } catch {
                complain(of: file, line: error.line, error.reason)
                files[file] = earlier[file]
                if earlier[file] == nil { isComplete = false }
            }
        }
        if path != nil { log.info("service_files_read", [("services", .number(UInt64(services.count)))]) }
    }

    private func read(_ file: String, machine: [UInt8], address: String) throws(ServiceFile.Failure) -> [ServiceFile
        .Service]
    {
        var bytes: [UInt8] = []
        do throws(SystemError) {
            let descriptor = try Descriptor.reading(file)
            while bytes.count <= ServiceFile.bytesMax, case let part = try descriptor.read(count: 1 << 16),
                !part.isEmpty
            {
                bytes += part
            }
        } catch {
            throw ServiceFile.Failure(line: 0, reason: "\(error)")
        }
        let read = try ServiceFile(bytes, machine: machine, address: address).services
        var taken = Dictionary(services.map { ($0.service.identity, $0.file) }) { first, _ in first }
        for service in read {
            guard let other = taken.updateValue(file, forKey: service.identity) else { continue }
            throw ServiceFile.Failure(line: service.line, reason: "\(other) has a service with the same id")
        }
        return read
    }
}

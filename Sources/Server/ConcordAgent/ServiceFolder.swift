package import ConcordLinux
internal import ConcordModel
package import ConcordServiceFiles

/// The folder of `--services`.
package enum ServiceFolder {
    package static func read(_ path: String) throws(SystemError) -> [SavedFile] {
        try Directory(path).list().filter(SavedFile.isServiceFile).map { name in
            let file = "\(path)/\(name)"
            // Opening a pipe would block for ever.
            guard !Descriptor.isSpecialFile(file) else { return SavedFile(path: file, unreadable: "no regular file") }
            do throws(SystemError) {
                return SavedFile(path: file, text: try TextFile.read(file, bytesMax: ServiceFileLimits.bytesMax))
            } catch {
                return SavedFile(path: file, unreadable: "\(error)")
            }
        }
    }

    /// Loads the files as a start would, without asking a member.
    package static func examine(_ files: [SavedFile], for configuration: AgentConfiguration)
        -> (FiledServices, complaints: [FiledServices.Complaint])
    {
        var view = MachineView(cluster: 0, secret: 0, lease: nil)
        view.address = configuration.address ?? "127.0.0.1"
        view.fleet = MachineView.Fleet(condition: [], machinesCount: 1, isInDoubt: false)
        var filed = FiledServices()
        let complaints = filed.load(files, machine: Array(configuration.name.utf8), view: view)
        return (filed, complaints)
    }
}

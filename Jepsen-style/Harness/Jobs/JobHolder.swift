import Foundation

/// A process that waits for a lock and runs jobs under it, with all its descendants.
final class JobHolder: Sendable {
    let number: Int
    let client: Int
    let lock: JobLock
    let shape: JobShape
    let milliseconds: Int
    let command: [String]
    /// Reads what the jobs print.
    let output: FileHandle
    let process: MarkedProcess

    init(
        _ number: Int, client: Int, _ shape: JobShape, milliseconds: Int, _ programs: JobPrograms, ports: [UInt16],
        directory: String, log: FileHandle
    ) throws {
        self.number = number
        self.client = client
        self.shape = shape
        self.milliseconds = milliseconds
        lock = JobLock.seats[client % JobLock.seats.count]
        command = programs.command(shape, lock, milliseconds: milliseconds)
        let mark = "\(directory)/\(number).out"
        let printed = try LocalCluster.appending(mark)
        output = try FileHandle(forReadingFrom: URL(fileURLWithPath: mark))
        try FileManager.default.removeItem(atPath: mark)
        process = try MarkedProcess(command, mark: mark, ports: ports, directory: directory, output: printed, log: log)
        try printed.close()
    }

    var isRunning: Bool { process.isRunning }
}

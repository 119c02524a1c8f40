import Foundation

/// A process that waits for a lock and runs jobs under it, with all its descendants.
final class JobHolder: Sendable {
    let number: Int
    let client: Int
    let route: Int
    let lock: JobLock
    let shape: JobShape
    let milliseconds: Int
    let checks: Bool
    let command: [String]
    /// Reads what the jobs print.
    let output: FileHandle
    let process: MarkedProcess

    init(
        _ number: Int, client: Int, route: Int, _ plan: JobPlan, _ programs: JobPrograms, ports: [UInt16],
        credentials: [String: String]?, directory: String, log: FileHandle
    ) throws {
        self.number = number
        self.client = client
        self.route = route
        lock = plan.lock
        shape = plan.shape
        milliseconds = plan.milliseconds
        checks = plan.checks
        command = programs.command(plan)
        let mark = "\(directory)/\(number).out"
        let printed = try LocalCluster.appending(mark)
        output = try FileHandle(forReadingFrom: URL(fileURLWithPath: mark))
        try FileManager.default.removeItem(atPath: mark)
        process = try MarkedProcess(
            command, mark: mark, ports: ports, credentials: credentials, directory: directory, streams: .file(printed),
            log: log)
        try printed.close()
    }

    var isRunning: Bool { process.isRunning }
}

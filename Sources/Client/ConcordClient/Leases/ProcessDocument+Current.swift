package import ConcordAPI
import Foundation

extension ProcessDocument {
    /// This process, as it describes itself in its leases.
    package static let current: ProcessDocument = {
        let process = ProcessInfo.processInfo
        let user = NSUserName()
        return ProcessDocument(
            host: process.hostName, pid: UInt32(clamping: process.processIdentifier), user: user.isEmpty ? nil : user,
            program: process.processName)
    }()
}

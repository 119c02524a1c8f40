import ConcordCommandLine
import ConcordHarness
import ConcordTrials
import Foundation

let arguments = Program.arguments
// Trials launch this program again for the clients that they freeze or kill.
if let holder = HolderProgram(arguments) { exit(holder.run()) }
if let holder = LibraryHolder.parse(arguments) { exit(await holder.run()) }
if arguments.first == "drive" { exit(await DrivenLibrary.run(Array(arguments.dropFirst()))) }
if let worker = QueueWorker(arguments) { exit(await worker.run()) }
let environment = ProcessInfo.processInfo.environment
let code = await Jepsen.run(
    arguments, environment: environment, connect: RemoteConnections.connect, makeTLS: ProxyTLS.make
) {
    await TrialCommand($0).run()
}
exit(Program.finish("concord-jepsen", code: code.rawValue))

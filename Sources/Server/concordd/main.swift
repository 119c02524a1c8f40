import ConcordCommandLine
import ConcordDrivers
import ConcordServer

let arguments = ServerFlags.addingDefaultCommand(Program.arguments)
var exit = ServerExit.usage
do throws(UsageError) {
    let environment = try ServerFlags.environment(ServerFlags.environment, withFileOf: arguments)
    switch Program.start(ServerFlags.program, arguments: arguments, environment: environment) {
    case .exit(let code): exit = code == .success ? .success : .usage
    case .run(let parsed): exit = try ServerFlags.run(parsed, environment: environment)
    }
} catch {
    StandardStream.error.write(error.text)
}
// The server has its own exit code for a failed write.
ServerFlags.end(Program.finish("concordd", code: exit.rawValue) == exit.rawValue ? exit : .storageFailed)

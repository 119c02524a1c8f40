import ConcordCommandLine
import ConcordDrivers
import ConcordServer

let environment = ServerFlags.environment
let arguments = ServerFlags.addingDefaultCommand(Program.arguments)
let exit: ServerExit
switch Program.start(ServerFlags.program, arguments: arguments, environment: environment) {
case .exit(let code):
    exit = code == .success ? .success : .usage
case .run(let parsed):
    do throws(UsageError) {
        exit = try ServerFlags.run(parsed)
    } catch {
        StandardStream.error.write(error.text)
        exit = .usage
    }
}
// The server has its own exit code for a failed write.
ServerFlags.end(Program.finish("concordd", code: exit.rawValue) == exit.rawValue ? exit : .storageFailed)

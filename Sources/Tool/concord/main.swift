import ConcordCommandLine
import ConcordTool
import Foundation

let environment = MemberConfiguration.addingEndpoints(to: ProcessInfo.processInfo.environment)
let arguments = Program.argumentsKeepingBytes
let code = await Tool.exitCode(of: arguments, environment: environment, console: .system(environment: environment))
exit(Program.finish("concord", code: code))

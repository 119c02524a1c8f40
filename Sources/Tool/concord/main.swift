import ConcordCommandLine
import ConcordTool
import Foundation

Tool.obeySignalsAsInit()
let variables = ProcessInfo.processInfo.environment
let otherMembers = MemberConfiguration.otherMembers(variables)
let environment = MemberConfiguration.addingEndpoints(to: variables)
let arguments = Program.argumentsKeepingBytes
let code = await Tool.exitCode(
    of: arguments, environment: environment, console: .system(environment: environment), otherMembers: otherMembers)
exit(Program.finish("concord", code: code))

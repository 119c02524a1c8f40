import ConcordCommandLine
import ConcordTool
import Foundation

Tool.obeySignalsAsInit()
let otherMembers = MemberConfiguration.otherMembers(ProcessInfo.processInfo.environment)
let environment = MemberConfiguration.addingEndpoints(to: ProcessInfo.processInfo.environment)
let arguments = Program.argumentsKeepingBytes
let code = await Tool.exitCode(
    of: arguments, environment: environment, console: .system(environment: environment), otherMembers: otherMembers)
exit(Program.finish("concord", code: code))

import ConcordCommandLine
import ConcordDeploy
import Foundation

let code = await DeployCommand.run(Program.arguments, environment: ProcessInfo.processInfo.environment)
exit(Program.finish("concord-deploy", code: code))

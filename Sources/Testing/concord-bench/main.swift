import ConcordBench
import ConcordCommandLine
import Foundation

let arguments = Program.arguments
let code = await Bench.run(arguments, environment: ProcessInfo.processInfo.environment)
exit(Program.finish("concord-bench", code: code.rawValue))

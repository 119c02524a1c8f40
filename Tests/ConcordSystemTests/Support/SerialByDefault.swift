import ConcordLinux
import Glibc

/// Makes a test program that contains the system tests run one test at a time, unless it is given `--parallel`.
///
/// Plain `swift test` would start all suites at once, and tests with real processes and time limits would starve behind
/// those that compute. A package cannot set the options of `swift test`, and a trait binds only the suites that have it.
/// So the loader calls this function before `main`, and it restarts the program with `--no-parallel`.
@section(".init_array") @used let serialByDefault: @convention(c) () -> Void = restartSerially

private func restartSerially() {
    let arguments = CommandLine.arguments
    guard arguments.contains("swift-testing"), Set(arguments).isDisjoint(with: ["--parallel", "--no-parallel"]) else {
        return
    }
    // Safe: the copies are never freed, and the list ends with a null pointer.
    let copies = unsafe (arguments + ["--no-parallel"]).map { unsafe strdup($0) } + [nil]
    unsafe execv(ProcessEnvironment.executablePath, copies)
    preconditionFailure("the tests could not be restarted: errno \(errno)")
}

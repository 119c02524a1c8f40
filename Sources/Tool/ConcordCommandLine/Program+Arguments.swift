#if canImport(Glibc)
    import Glibc
#elseif canImport(Musl)
    import Musl
#elseif canImport(Darwin)
    import Darwin
#endif

extension Program {
    /// The arguments after the program's name. If they cannot be found, the program exits, because it would
    /// otherwise run with its defaults.
    package static var arguments: [String] {
        // Swift finds them through `environ`, and finds none if a preloaded library such as libfaketime has moved that.
        let all = CommandLine.arguments.isEmpty ? argumentsOfKernel() : CommandLine.arguments
        guard !all.isEmpty else {
            StandardStream.error.write("the command line cannot be read; unset LD_PRELOAD, or mount /proc\n")
            exit(ExitCode.usage.rawValue)
        }
        return Array(all.dropFirst())
    }

    private static func argumentsOfKernel() -> [String] {
        // Safe: the path outlives the call, and the stream is used only until it is closed below.
        guard let file = unsafe fopen("/proc/self/cmdline", "r") else { return [] }
        defer { unsafe fclose(file) }
        var bytes: [UInt8] = []
        while let byte = UInt8(exactly: unsafe fgetc(file)) { bytes.append(byte) }
        return bytes.split(separator: 0, omittingEmptySubsequences: false).dropLast()
            .map { String(decoding: $0, as: UTF8.self) }
    }
}

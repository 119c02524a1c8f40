#if canImport(Glibc)
    import Glibc
#elseif canImport(Musl)
    import Musl
#elseif canImport(Darwin)
    import Darwin
#endif

extension Program {
    /// The arguments after the program's name. If one is not UTF-8, the program exits, because it would otherwise use
    /// another name than the user has given.
    package static var arguments: [String] {
        let arguments = argumentsKeepingBytes
        guard let binary = arguments.first(where: { !ArgumentBytes.isUTF8($0) }) else { return arguments }
        StandardStream.error.write(ArgumentBytes.refusal(of: binary) + "\n")
        exit(ExitCode.usage.rawValue)
    }

    /// The arguments in the form of `ArgumentBytes`. If they cannot be found, the program exits, because it would
    /// otherwise run with its defaults.
    package static var argumentsKeepingBytes: [String] {
        // Swift finds them through `environ`, and finds none if a preloaded library such as libfaketime has moved that.
        var all = CommandLine.arguments
        if all.isEmpty || all.contains(where: { $0.unicodeScalars.contains("\u{FFFD}") || !ArgumentBytes.isUTF8($0) }) {
            all = argumentsOfKernel()
        }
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
            .map(ArgumentBytes.text)
    }
}

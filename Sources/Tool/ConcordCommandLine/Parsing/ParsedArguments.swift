/// The values of a parsed command line, including those from environment variables and defaults.
package struct ParsedArguments: Sendable {
    package enum Source: Sendable {
        case commandLine
        case environment
        case byDefault
    }

    /// The subcommand path, such as `["import"]`. Empty for a program without subcommands.
    package let command: [String]
    let flagValues: [String: any Sendable]
    let flagSources: [String: Source]
    let argumentValues: [String: any Sendable]

    package subscript<Value>(flag: Flag<Value>) -> Value {
        guard let value = flagValues[flag.declaration.name] as? Value else {
            preconditionFailure("the command does not declare this flag")
        }
        return value
    }

    package subscript<Value>(flag: OptionalFlag<Value>) -> Value? {
        flagValues[flag.declaration.name] as? Value
    }

    /// Whether the switch is on.
    package subscript(flag: Switch) -> Bool {
        flagValues[flag.declaration.name] as? Bool ?? false
    }

    package subscript<Value>(argument: Argument<Value>) -> Value {
        guard let value = argumentValues[argument.declaration.name] as? Value else {
            preconditionFailure("the command does not declare this argument")
        }
        return value
    }

    package subscript<Value>(argument: OptionalArgument<Value>) -> Value? {
        argumentValues[argument.declaration.name] as? Value
    }

    package subscript(argument: RepeatedArgument) -> [String] {
        argumentValues[argument.declaration.name] as? [String] ?? []
    }

    /// Returns where a flag's value came from, or `nil` if it has no value.
    package func source(of flag: some FlagProtocol) -> Source? {
        flagSources[flag.declaration.name]
    }
}

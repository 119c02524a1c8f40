/// The type-erased description of a flag.
package struct FlagDeclaration: Sendable {
    package enum ParsedValue: Sendable {
        case value(any Sendable)
        /// The text is not a valid value. `expectation` describes the valid ones.
        case invalid(expectation: String)
    }

    package let name: String
    package let short: Character?
    /// The environment variable used when the flag is absent. An empty variable counts as unset.
    package let environment: String?
    /// `nil` for a switch, which takes no value.
    package let placeholder: String?
    package let help: String
    package let defaultText: String?
    package let isRequired: Bool
    package let isRepeatable: Bool
    package let separator: String
    package let expectation: String
    package let read: @Sendable (String) -> ParsedValue
}

/// A flag or switch of any value type.
package protocol FlagProtocol: Sendable {
    var declaration: FlagDeclaration { get }
}

/// A flag that always has a value, because it either has a default or is required.
package struct Flag<Value: Sendable>: FlagProtocol {
    package let declaration: FlagDeclaration

    /// - Parameter default: the default in command-line syntax. The same text is parsed and shown in the help.
    package init(
        _ name: String, short: Character? = nil, environment: String? = nil, _ parser: ValueParser<Value>,
        default defaultText: String, help: String
    ) {
        precondition(parser.parse(defaultText) != nil, "a flag's default must be a valid value")
        declaration = FlagDeclaration(
            name, short, environment, parser, defaultText: defaultText, isRequired: false, help: help)
    }

    /// Creates a required flag.
    package init(
        required name: String, short: Character? = nil, environment: String? = nil, _ parser: ValueParser<Value>,
        help: String
    ) {
        declaration = FlagDeclaration(name, short, environment, parser, defaultText: nil, isRequired: true, help: help)
    }
}

/// A flag that may be absent.
package struct OptionalFlag<Value: Sendable>: FlagProtocol {
    package let declaration: FlagDeclaration

    package init(
        _ name: String, short: Character? = nil, environment: String? = nil, _ parser: ValueParser<Value>, help: String
    ) {
        declaration = FlagDeclaration(name, short, environment, parser, defaultText: nil, isRequired: false, help: help)
    }
}

/// A Boolean flag. `--name=false` overrides an environment variable that turns it on.
package struct Switch: FlagProtocol {
    package let declaration: FlagDeclaration

    package init(_ name: String, short: Character? = nil, environment: String? = nil, help: String) {
        let expectation = "true or false"
        declaration = FlagDeclaration(
            name: name, short: short, environment: environment, placeholder: nil, help: help, defaultText: nil,
            isRequired: false, isRepeatable: false, separator: ",", expectation: expectation
        ) { text in
            switch text.lowercased() {
            case "true", "1", "yes": .value(true)
            case "false", "0", "no": .value(false)
            default: .invalid(expectation: expectation)
            }
        }
    }
}

extension FlagDeclaration {
    fileprivate init<Value: Sendable>(
        _ name: String, _ short: Character?, _ environment: String?, _ parser: ValueParser<Value>,
        defaultText: String?, isRequired: Bool, help: String
    ) {
        self.init(
            name: name, short: short, environment: environment, placeholder: parser.placeholder, help: help,
            defaultText: defaultText, isRequired: isRequired, isRepeatable: parser.isRepeatable,
            separator: parser.separator, expectation: parser.expectation
        ) { text in
            parser.parse(text).map { .value($0) } ?? .invalid(expectation: parser.expectation)
        }
    }
}

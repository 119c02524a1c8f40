/// The type-erased description of a positional argument.
package struct ArgumentDeclaration: Sendable {
    package let name: String
    package let placeholder: String
    package let help: String
    package let isRequired: Bool
    /// Whether it takes all remaining words.
    package var isRepeated = false
    package let read: @Sendable (String) -> FlagDeclaration.ParsedValue
}

/// A required or optional positional argument of any value type.
package protocol ArgumentProtocol: Sendable {
    var declaration: ArgumentDeclaration { get }
}

/// A required positional argument.
package struct Argument<Value: Sendable>: ArgumentProtocol {
    package let declaration: ArgumentDeclaration

    package init(_ name: String, _ parser: ValueParser<Value>, help: String) {
        declaration = ArgumentDeclaration(name, parser, isRequired: true, help: help)
    }
}

/// An optional positional argument. It must come after all required ones.
package struct OptionalArgument<Value: Sendable>: ArgumentProtocol {
    package let declaration: ArgumentDeclaration

    package init(_ name: String, _ parser: ValueParser<Value>, help: String) {
        declaration = ArgumentDeclaration(name, parser, isRequired: false, help: help)
    }
}

/// All remaining positional arguments. It must come last.
package struct RepeatedArgument: ArgumentProtocol {
    package private(set) var declaration: ArgumentDeclaration

    package init(_ name: String, isRequired: Bool, help: String) {
        declaration = ArgumentDeclaration(name, .anyText, isRequired: isRequired, help: help)
        declaration.isRepeated = true
    }
}

extension ArgumentDeclaration {
    fileprivate init<Value: Sendable>(
        _ name: String, _ parser: ValueParser<Value>, isRequired: Bool, help: String
    ) {
        self.init(name: name, placeholder: parser.placeholder, help: help, isRequired: isRequired) { text in
            parser.parse(text).map { .value($0) } ?? .invalid(expectation: parser.expectation)
        }
    }
}

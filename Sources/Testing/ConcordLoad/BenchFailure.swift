/// Why a benchmark could not go on.
package struct BenchFailure: Error, CustomStringConvertible {
    package let description: String

    package init(description: String) { self.description = description }
}

/// Claims about a value, each with whether it holds. Only the simulator and the tests evaluate them.
package typealias Invariants = KeyValuePairs<String, Bool>

extension Invariants {
    /// The claims that do not hold.
    package var broken: [String] { compactMap { $0.value ? nil : $0.key } }
}

import ConcordAPI

/// Fuzzes two responses from `/metrics`, as `concord top` reads them. Every figure must be finite, because JSON has no
/// other numbers.
func fuzz(_ input: [UInt8]) {
    let later = MetricSamples(input)
    let increase = later.increase(since: MetricSamples(Array(input.prefix(input.count / 2))))
    for samples in [later, increase] {
        for case let figure? in [samples.sum("c"), samples.quantile(0.5, of: "h"), samples.quantile(0.99, of: "h")] {
            precondition(figure.isFinite && figure >= 0, "a figure is negative or not finite")
        }
    }
    precondition(later.increase(since: later).sum("c") ?? 0 == 0, "a counter grew without a change")
}

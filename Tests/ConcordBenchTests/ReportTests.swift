import ConcordBench
import Testing

@Suite struct GoalTests {
    @Test func `a goal is met up to and including its bound`() {
        #expect([4, 5, 6].map { Goal("a", $0, atMost: 5, "s").isMet } == [true, true, false])
        #expect([4, 5, 6].map { Goal("a", $0, atLeast: 5, "s").isMet } == [false, true, true])
    }

    @Test func `a goal is not judged without a finite figure or at another size`() {
        for figure in [nil, Double.nan, .infinity] {
            let goal = Goal("a", figure, atLeast: 5, "s")
            #expect(goal.figure == nil && goal.isMet == nil)
        }
        #expect(Goal("a", 1, atMost: 5, "s", applies: false).isMet == nil)
    }

    @Test func `the table shows each figure beside its goal`() {
        let table = Goal.table([
            Goal("a", 0.5, atMost: 5, "s"), Goal("b", 1234.5, atLeast: 1500, "ops/s"), Goal("c", nil, atMost: 0, ""),
            Goal("d", 1, atLeast: 0.9, "×", applies: false),
        ])
        let rows = [
            "| a | 0.50 s | ≤ 5 s | met |", "| b | 1234 ops/s | ≥ 1500 ops/s | **missed** |",
            "| c | - | ≤ 0 | not measured |", "| d | 1 × | ≥ 0.90 × | stated for another size |",
        ]
        #expect(table.split(separator: "\n").dropFirst(2).map(String.init) == rows)
    }
}

@Suite struct ChartTests {
    @Test func `a linear axis starts at zero and ends at a round number`() {
        #expect(ChartAxis(fromZeroTo: [900, 22_220]).ticks == [0, 5000, 10_000, 15_000, 20_000, 25_000])
        #expect(ChartAxis(fromZeroTo: [260]).ticks == [0, 100, 200, 300])
        #expect(ChartAxis(fromZeroTo: []).ticks == [0, 1, 2, 3, 4, 5])
        #expect(ChartAxis(fromZeroTo: [100]).share(of: 25) == 0.25)
    }

    @Test func `a logarithmic axis encloses its values`() {
        #expect(ChartAxis(decadesAround: [1.5, 35]).ticks == [1, 10, 100])
        #expect(ChartAxis(decadesAround: [10]).ticks == [10, 100])
        #expect([1, 10, 100].map(ChartAxis(at: [100, 1, 1]).share) == [0, 0.5, 1])
        #expect(ChartAxis(at: [64]).share(of: 64) == 0.5)
    }

    @Test func `all text is escaped`() {
        let text = "<b>&\u{1}"
        let svg = Chart.svg([Chart(text, x: text, y: text, series: [.init(text, [(1, 1)])])], notes: [text])
        #expect(svg.ranges(of: ">&lt;b&gt;&amp; </text>").count == 5)
        #expect(!svg.contains("<b>"))
    }

    @Test(arguments: [false, true])
    func `points that the axes cannot show are left out`(isLogarithmic: Bool) {
        let points: [(x: Double, y: Double)] = [(1, 2), (0, 1), (2, .nan), (.infinity, 1), (3, -1), (4, 0)]
        let charts = [points, []].map {
            Chart("t", x: "x", y: "y", isLogarithmic: isLogarithmic, series: [.init("s", $0)])
        }
        let svg = Chart.svg(charts, notes: [])
        #expect(svg.ranges(of: "<circle").count == (isLogarithmic ? 1 : 2))
        #expect(!svg.contains("nan") && !svg.contains("inf"))
    }
}

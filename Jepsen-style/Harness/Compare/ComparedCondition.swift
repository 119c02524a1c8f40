/// A row of the comparison: what both systems go through.
struct ComparedCondition: Sendable {
    enum Trouble: Equatable {
        /// The leader is also killed after a third of the time, and started again after two thirds.
        case syncs(milliseconds: ClosedRange<Int>)
        case link(LinkProxy.Link, valueBytes: Int)
        /// A follower starts that needs a snapshot. After two thirds of the time, the other follower is killed.
        case snapshot(LinkProxy.Link)
        /// Several clients write large values without a pause.
        case bulk(LinkProxy.Link)
        /// The first leader runs only briefly between stalls that grow.
        case limping
        case starvation
        case restarts
    }

    let name: String
    let title: String
    let trouble: Trouble

    private init(_ name: String, _ title: String, _ trouble: Trouble) {
        self.name = name
        self.title = title
        self.trouble = trouble
    }

    static let all: [ComparedCondition] = [
        .init("syncs-50", "syncs of 50 ms, killed leader", .syncs(milliseconds: 50...50)),
        .init("syncs-200", "syncs of 200 ms, killed leader", .syncs(milliseconds: 200...200)),
        .init("syncs-random", "syncs of 10 to 500 ms, killed leader", .syncs(milliseconds: 10...500)),
        .init("values-3", "3 Mbit/s, values of 1 MB", .link(megabits(3), valueBytes: 1_000_000)),
        .init("snapshot-3", "3 Mbit/s, snapshot of 5 MB", .snapshot(megabits(3))),
        .init("values-20", "20 Mbit/s, values of 1 MB", .link(megabits(20), valueBytes: 1_000_000)),
        .init("snapshot-20", "20 Mbit/s, snapshot of 5 MB", .snapshot(megabits(20))),
        .init("bulk-3", "3 Mbit/s, bulk writes", .bulk(megabits(3))),
        .init("bulk-10", "10 Mbit/s, bulk writes", .bulk(megabits(10))),
        .init("bulk-20", "20 Mbit/s, bulk writes", .bulk(megabits(20))),
        .init("loss-30", "30 ms, 1 % loss, values of 100 kB", .link(.distant(.milliseconds(30)), valueBytes: 100_000)),
        .init(
            "loss-150", "150 ms, 1 % loss, values of 100 kB", .link(.distant(.milliseconds(150)), valueBytes: 100_000)),
        .init("limping", "limping leader", .limping),
        .init("starved", "starved processors", .starvation),
        .init("restarts", "rolling restarts", .restarts),
    ]

    private static func megabits(_ count: Int) -> LinkProxy.Link { .narrow(bitsPerSecond: count * 1_000_000) }
}

import ConcordAPI
import ConcordCommandLine
import ConcordTool
import Testing

/// Tests help, completion, colour and `concord top`.
@Suite(.serialized) struct InteractiveToolTests {
    @Test func `every command has its own summary, an example, and flags with distinct names`() {
        var summaries: Set<String> = []
        func faults(_ command: CommandDeclaration, _ inherited: [FlagDeclaration]) -> [String] {
            let flags = inherited + command.flags
            let names = flags.map(\.name) + flags.compactMap { $0.short.map { String($0) } }
            let isSound =
                summaries.insert(command.summary).inserted && Set(names).count == names.count
                && !(command.examples.isEmpty && command.subcommands.isEmpty)
            return (isSound ? [] : [command.summary]) + command.subcommands.flatMap { faults($0, flags) }
        }
        #expect(faults(ToolDeclaration.program, []) + ToolDeclaration.program.invalidExamples() == [])
    }

    @Test func `completion knows what belongs at the cursor`() {
        let cases: [String: PartialCommandLine.Expectation] = [
            "sem": .words(["semaphore"]), "help member c": .words(["cancel"]), "nonsense ": .words([]),
            "--json -e http://h:1 snapshot save --fo": .words(["--force"]), "completion z": .words(["zsh"]),
            "import --progress n": .words(["none"]), "import --progress=n": .words(["--progress=none"]),
            "import ": .value("DIR"), #"import 'a b'\ c "#: .value("PATH"), "ls \"/a ": .value("PATH"),
            "get /a ": .words([]), "lock /a ": .words(["--"]), "lock /a -- ls --": .value("FILE"),
        ]
        for (line, expected) in cases {
            #expect(
                PartialCommandLine("concord " + line, of: ToolDeclaration.program).expectation == expected, "\(line)")
        }
    }

    @Test func `bash completes node paths and quotes them`() throws {
        let scripts = try ShellCluster()
        let run = try scripts.run(
            #"""
            for path in '/dir/a $(b)' /dir/h:1; do concord put -p "$path" v >/dev/null; done
            bash <<'END'
            source <(concord completion bash)
            tab() { COMP_LINE="concord get $1" COMP_POINT=99 _concord concord "${2-$1}"; echo "${COMPREPLY[*]}"; }
            tab /d; tab '/dir/a\ '; tab /dir/h: ''; tab /missing/
            END
            """#)
        #expect(run.output == "/dir /dir/\n/dir/a\\ \\$\\(b\\)\n1\n\n")
    }

    @Test func `top shows locks and rates, and only a terminal gets colours`() throws {
        let scripts = try ShellCluster()
        let run = try scripts.run(
            #"""
            concord elect /e --as holder -- concord top -n 1 -i 100ms | awk '$1 == "/e" || $2 == "leader" { print $NF }'
            for turn in $(seq 200); do concord put /k v; done >/dev/null &
            concord top -n 50 -i 200ms --json | grep -m 1 -c '"p99_ms":.*"writes_per_second":[1-9]'
            kill $!
            export TERM=xterm NO_COLOR=
            colours() { grep -c "$(printf '\033')\[3"; }
            both='concord status; concord get /missing'
            script -qc "$both" /dev/null | colours
            NO_COLOR=1 script -qc "$both" /dev/null | colours
            sh -c "$both" 2>&1 | colours
            """#)
        #expect(run.output == "ready\nholder\n1\n2\n0\n0\n")
    }

    @Test func `rates and quantiles cover only the interval, also across a restart`() {
        func samples(start: Int, _ fast: Int, _ all: Int) -> MetricSamples {
            let text = """
                process_start_time_seconds \(start)
                c{a="} \\""} \(all)
                c{a="b"} NaN
                c{a="
                h_bucket{le="1"} \(fast)
                h_bucket{le="3"} \(all)
                h_bucket{le="+Inf"} \(all)
                """
            return MetricSamples([UInt8](text.utf8))
        }
        let figures = [samples(start: 1, 10, 20), samples(start: 2, 10, 20), samples(start: 1, 10, 10)].flatMap {
            let increase = $0.increase(since: samples(start: 1, 10, 10))
            return [increase.sum("c"), increase.quantile(0.5, of: "h")]
        }
        #expect(figures == [10, 2, 20, 1, 0, nil])
    }
}

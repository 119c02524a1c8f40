"""Draws states and requests, and climbs towards those that cost most."""
import contextlib
import json
import random
import time
import traceback
from collections import Counter
from collections.abc import Callable, Iterator
from typing import NamedTuple, Self

from choices import MIB, Choices, Values, changed, number_in
from launcher import sandbox
from server import Cost, Overworked, Refused, Server
from world import World
from world_consul import Catalog, ConsulKeys
from world_coordination import Access, Locks, Topics
from world_etcd import Etcd
from world_tree import Tree

# Those with the larger grammars get more turns.
ROTATION: list[type[World]] = [Catalog, Etcd, Tree, ConsulKeys, Catalog, Etcd, Locks, Catalog, Etcd, Tree, Topics,
                               Catalog, Etcd, ConsulKeys, Access]
WORLDS = {world.name: world for world in ROTATION}
MEASURES = ("turn", "job", "memory")
TURN_MS_MAX = 50
# One client may take the budget of responses. Many may also take that of requests, and the margin for slow readers.
MEMORY_MIB_MAX, SHARED_MEMORY_MIB_MAX = 256, 128 + 512
# Up to this multiple of the limit, a turn counts only if it happens again.
DOUBTFUL_EXCESS = 5
CLIENTS_MAX, BURST_BYTES = 500, 32 * MIB
# How long the reads of one state are searched at least, and how many writes may follow them.
READING_SECONDS, WRITES_MAX = 2.0, 12


class Step(NamedTuple):
    rule: str
    values: Values


class Case(NamedTuple):
    """The last step is the one that counts. Those before it have changed the state."""

    world: str
    state: Values
    steps: list[Step]

    @classmethod
    def parse(cls, text: str) -> Self:
        world, state, steps = json.loads(text)
        return cls(world, state, [Step(*step) for step in steps])

    @property
    def clients(self) -> int:
        return number_in(self.steps[-1].values.get("clients", 1))

    @property
    def kind(self) -> str:
        """Cases of different kinds do not compete, so that one expensive request does not hide the others."""
        rule, values = self.steps[-1]
        traits = ["by many"] * (self.clients > 1) + ["with a large token"] * (values.get("token") == "large")
        return " ".join([f"{self.world}.{rule}", *traits])


class Result(NamedTuple):
    case: Case
    cost: Cost

    def amount(self, measure: str) -> float:
        return self.cost[MEASURES.index(measure)]

    def excess(self, measure: str) -> float:
        """Returns the cost as a multiple of its limit. A job has none, and is compared with a second."""
        is_alone = self.case.clients == 1 and "watchers" not in self.case.state
        memory = MEMORY_MIB_MAX if is_alone else SHARED_MEMORY_MIB_MAX
        job = 1000 * self.case.clients
        return self.amount(measure) / {"turn": TURN_MS_MAX, "job": job, "memory": memory}[measure]

    def describe(self, measure: str) -> str:
        amount = f"{self.amount(measure):.0f} {'MiB' if measure == 'memory' else 'ms'}"
        return f"{measure} {amount}: {self.case.kind}\n    {json.dumps(self.case)}"


class Trial:
    """A member with one state, and the steps that have changed it."""

    def __init__(self, world: type[World], state: Choices, server: Server) -> None:
        self.world, self.server = world(state, server), server
        self.state, self.changes = state.used, list[Step]()
        self.is_over, self.has_succeeded = False, False
        server.begin()
        self.building = Result(Case(world.name, self.state, [Step("build", {})]), self.measure(lambda: True))

    def measure(self, send: Callable[[], bool]) -> Cost:
        try:
            self.has_succeeded = send()
            self.server.settle()
            return self.server.cost()
        except Overworked:
            self.is_over = True
            return self.server.cost_so_far()

    def run(self, rule: str, choices: Choices) -> Result:
        make = getattr(self.world, rule)
        requests = [make(choices, 0)]
        if choices.pick("is sent by", *["one"] * 5, "many") == "many":
            # A member takes 128 connections for DNS.
            most = 100 if requests[0].protocol == "dns" else CLIENTS_MAX
            count = choices.count("clients", most, BURST_BYTES, len(requests[0].body) + len(requests[0].head))
            requests += [make(choices, number) for number in range(1, count)]
        token = self.world.tokens[choices.pick("token", "plain", "plain", "large")]
        step = Step(rule, choices.used)
        case = Case(self.world.name, self.state, [*self.changes, step])
        if make.kind == "write":
            self.changes.append(step)
        try:
            return Result(case, self.measure(lambda: self.server.send(requests, token).is_success))
        except (AssertionError, OSError) as error:
            error.add_note(f"in the case {json.dumps(case)}")
            raise


@contextlib.contextmanager
def trial_of(world: str, state: Choices, memory_mib: int) -> Iterator[Trial]:
    with sandbox(), contextlib.ExitStack() as stack:
        yield Trial(WORLDS[world], state, Server(stack, memory_mib))


def replay(case: Case, memory_mib: int = 0) -> Result:
    source = random.Random(0)
    with trial_of(case.world, Choices(source, case.state), memory_mib) as trial:
        result = trial.building
        for rule, values in case.steps:
            if rule != "build" and not trial.is_over:
                result = trial.run(rule, Choices(source, values))
        return result


def confirmed(result: Result, memory_mib: int) -> Result:
    """Replays a long turn on a new member. A virtual machine may charge a thread for its host's time."""
    if not 1 < result.excess("turn") <= DOUBTFUL_EXCESS:
        return result
    turn_ms = min(result.cost.turn_ms, replay(result.case, memory_mib).cost.turn_ms)
    return Result(result.case, result.cost._replace(turn_ms=turn_ms))


class Search:
    def __init__(self, seed: int, worlds: list[str], memory_mib: int) -> None:
        self.memory_mib = memory_mib
        self.source = random.Random(seed)
        self.rotation = [world for world in ROTATION if world.name in worlds]
        # By kind and measure: the dearest cases so far, and those that exceed a limit.
        self.best: dict[tuple[str, str], Result] = {}
        self.findings: dict[tuple[str, str], Result] = {}
        self.suspects: dict[tuple[str, str], Result] = {}
        # Every case that has exceeded a limit by far, or on a second member too. One kind may have several causes.
        self.breaches: list[str] = []
        self.states_count = 0
        # The states in which the member has died, or has refused to be built.
        self.failures_count = 0
        # The most choices that each rule has made. One with many needs more requests.
        self.widths: dict[str, int] = {}
        # How long each state has taken to build and to search.
        self.state_seconds: dict[str, float] = {}
        self.seconds_by_many = {False: 0.0, True: 0.0}
        self.sent, self.succeeded = Counter[str](), Counter[str]()

    def explore_next_state(self) -> None:
        world = self.rotation[self.states_count % len(self.rotation)]
        self.states_count += 1
        parent = self.choose(self.best, world.name) if self.source.random() < 0.35 else None
        # A slow state is taken up less often, so that each gets a similar share of the time.
        seconds = self.state_seconds.get(json.dumps(parent.case.state), 0) if parent else 0
        if self.source.random() * seconds > 2 * READING_SECONDS:
            parent = None
        state = Choices(self.source, changed(parent.case.state, self.source) if parent else {})
        began = time.monotonic()
        try:
            with trial_of(world.name, state, self.memory_mib) as trial:
                self.record(trial.building, {})
                self.explore(trial, parent, max(READING_SECONDS, 0.4 * (time.monotonic() - began)))
            self.state_seconds[json.dumps(state.used)] = time.monotonic() - began
            self.confirm()
        except (AssertionError, OSError) as error:
            self.suspects = {}
            # A small member has no room for some states.
            if self.memory_mib and isinstance(error, Refused):
                print(f"skipped a state: {error}", flush=True)
                return
            self.failures_count += 1
            print("failed in the state", json.dumps([world.name, state.used, []]))
            print(traceback.format_exc(), flush=True)

    def explore(self, trial: Trial, parent: Result | None, seconds: float) -> None:
        """Sends reads, which leave the state as it is, and then some writes."""
        local: dict[tuple[str, str], Result] = {}
        for kind, share in (("read", 1.0), ("write", 0.3)):
            rules = list(trial.world.rules(kind))
            inherited = [parent.case.steps[-1]] if parent and parent.case.steps[-1].rule in rules else []
            deadline = time.monotonic() + share * seconds
            while not trial.is_over and time.monotonic() < deadline and len(trial.changes) < WRITES_MAX:
                rule, values = inherited.pop() if inherited else self.next_step(trial.world.name, rules, local)
                # Many clients take so long that they would crowd out the rest.
                if self.seconds_by_many[True] > self.seconds_by_many[False] / 2:
                    values = values | {"is sent by": "one"}
                began = time.monotonic()
                result = trial.run(rule, Choices(self.source, values))
                self.seconds_by_many[result.case.clients > 1] += time.monotonic() - began
                self.record(result, local)
                name = f"{trial.world.name}.{rule}"
                self.widths[name] = max(self.widths.get(name, 0), len(result.case.steps[-1].values))
                self.sent[name] += 1
                self.succeeded[name] += trial.has_succeeded

    def next_step(self, world: str, rules: list[str], local: dict[tuple[str, str], Result]) -> Step:
        """Returns a new request, or a change of one that was dear in this state or in another."""
        [rule] = self.source.choices(rules, [self.widths.get(f"{world}.{rule}", 8) ** 2 for rule in rules])
        pool = self.source.choice(({}, local, local, self.best))
        parent = self.choose({key: it for key, it in pool.items() if it.case.steps[-1].rule == rule}, world)
        return Step(rule, changed(parent.case.steps[-1].values, self.source) if parent else {})

    def choose(self, pool: dict[tuple[str, str], Result], world: str) -> Result | None:
        """Prefers the cases that are close to a limit, but leaves alone the kinds that are known to exceed it."""
        keys = [key for key, result in pool.items() if result.case.world == world and key not in self.findings]
        # A long job breaks no limit, and takes much of the search's time.
        weights = [0.01 + min(0.1 if key[1] == "job" else 1, max(0.0, pool[key].excess(key[1]))) for key in keys]
        return pool[self.source.choices(keys, weights)[0]] if keys else None

    def record(self, result: Result, local: dict[tuple[str, str], Result]) -> None:
        # The memory and the jobs of building are those of the whole state.
        for measure in MEASURES[: 1 if result.case.steps[-1].rule == "build" else 3]:
            key = (result.case.kind, measure)
            is_suspect = measure != "job" and result.excess(measure) > 1
            if is_suspect and result.excess(measure) > DOUBTFUL_EXCESS:
                self.breaches.append(result.describe(measure))
            for pool in (self.suspects if is_suspect else self.best, local):
                if key not in pool or result.excess(measure) > pool[key].excess(measure):
                    pool[key] = result

    def confirm(self) -> None:
        for key, result in self.suspects.items():
            measure, known = key[1], self.findings.get(key)
            if known and result.amount(measure) < 2 * known.amount(measure):
                continue
            if measure == "turn":
                first, result = result, confirmed(result, self.memory_mib)
                if result.excess(measure) <= 1:
                    print(f"not repeated ({result.cost.turn_ms:.0f} ms): {first.describe(measure)}", flush=True)
            if result.excess(measure) > 1:
                self.findings[key] = result
                self.breaches.append(result.describe(measure))
                print(f"found {result.describe(measure)}", flush=True)
            if key not in self.best or result.excess(measure) > self.best[key].excess(measure):
                self.best[key] = result
        self.suspects = {}

    def dearest(self, measure: str) -> list[Result]:
        """The work of many clients on the worker is not one job."""
        results = [result for (_, it), result in self.best.items()
                   if it == measure and (measure != "job" or result.case.clients == 1)]
        return sorted(results, key=lambda result: -result.amount(measure))


def is_cheap(case: str, memory_mib: int = 0) -> bool:
    """Measures a case, which is given as the search has printed it."""
    result = confirmed(replay(Case.parse(case), memory_mib), memory_mib)
    print(*(result.describe(measure).split(":")[0] for measure in MEASURES), sep=", ")
    return max(result.excess("turn"), result.excess("memory")) <= 1

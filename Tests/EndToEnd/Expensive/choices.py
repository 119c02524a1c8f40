"""The named choices from which a state or a request is made. They are its whole description, and can be changed."""
import json
import random
from collections.abc import Callable, Iterator
from dataclasses import dataclass
from typing import TypeVar

T = TypeVar("T")
Values = dict[str, int | str]
KIB, MIB = 1 << 10, 1 << 20
DIGITS = "0123456789abcdefghijklmnopqrstuvwxyz"


def code(number: int) -> str:
    return (code(number // 36) if number >= 36 else "") + DIGITS[number % 36]


def number_in(amount: int | str) -> int:
    return amount if isinstance(amount, int) else int(amount.split()[0])


@dataclass(frozen=True)
class Words:
    """Texts that differ only at their end, only at their start, or not at all."""

    filler: str
    difference: str

    def __call__(self, number: int) -> str:
        if self.difference == "start":
            return code(number) + "-" + self.filler
        return self.filler + (code(number) if self.difference == "end" else "0")


class Choices:
    """Draws each value when it is first asked for, and then keeps it."""

    def __init__(self, source: random.Random, given: Values | None = None) -> None:
        self.source, self.given = source, given or {}
        self.used: Values = {}
        self.takes_only_limits = source.random() < 0.4

    def amount(self, name: str, most: int, least: int = 1) -> int:
        """Prefers the limits, and else gives each order of magnitude the same chance."""
        if name not in self.used:
            position = min(1.0, max(0.0, self.source.uniform(-0.25, 1.3)))
            if self.takes_only_limits:
                position = self.source.choice((0, 1, 1) if least else (0, 1))
            value = self.given.get(name, least - 1 + round((max(most, least) - least + 1) ** position))
            is_most = isinstance(value, str) or value >= most > least
            # An amount at its limit stays there if another choice moves the limit.
            self.used[name] = f"{max(least, most)} (most)" if is_most else max(least, min(most, int(value)))
        return max(least, min(most, number_in(self.used[name])))

    def pick(self, name: str, *options: str) -> str:
        if self.used.get(name) not in options:
            given = self.given.get(name)
            self.used[name] = str(given) if given in options else self.source.choice(options)
        return str(self.used[name])

    def flag(self, name: str) -> bool:
        return self.pick(name, "no", "yes") == "yes"

    def words(self, name: str, size_max: int, are_distinct: bool = True) -> Words:
        differences = ("end", "end", "start") if are_distinct else ("end", "start", "none")
        return Words("x" * self.amount(f"{name}.size", size_max - 5, 0), self.pick(f"{name}.differ", *differences))

    def count(self, name: str, most: int, room: int, size: int) -> int:
        """Returns how many items of this size to put into the room."""
        return self.amount(name, max(1, min(most, room // max(1, size))))

    def many(self, name: str, most: int, room: int, item: Callable[[int], T]) -> list[T]:
        """Returns as many items as were chosen, and as fit into the room as JSON."""
        size = len(json.dumps(item(most), separators=(",", ":"), default=lambda data: "." * len(data))) + 1
        return [item(number) for number in range(self.count(name, most, room, size))]

    def among(self, name: str, count: int, number: int = 0) -> int:
        """Returns the position of one of `count` things for a request's `number`th part, or one that does not exist."""
        which = self.pick(name, "first", "last", "each", "each backwards", "missing")
        positions = {"first": 0, "last": count - 1, "each": number % count, "missing": count + number}
        return positions.get(which, count - 1 - number % count)


def changed(values: Values, source: random.Random) -> Values:
    """Returns similar values. One that is left out is drawn again, and one that is too large becomes the limit."""
    result = dict(values)
    for name in source.sample(sorted(values), min(len(values), source.choice((1, 1, 2, 3)))):
        value, factor = values[name], source.choice((None, None, 0, 0.25, 0.7, 1.5, 4, 1e9))
        if factor is not None and str(value)[:1].isdigit():
            result[name] = round(max(number_in(value), 1) * factor)
        else:
            del result[name]
    return result


def batches(count: int, most: int, room: int, size: int) -> Iterator[range]:
    """Divides items of this size among requests."""
    step = max(1, min(most, room // size))
    return (range(first, min(count, first + step)) for first in range(0, count, step))

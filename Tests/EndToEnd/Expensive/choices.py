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

    def amount(self, name: str, most: int, least: int = 1) -> int:
        """Prefers the limits, and else gives each order of magnitude the same chance."""
        if name not in self.used:
            position = min(1.0, max(0.0, self.source.uniform(-0.25, 1.4)))
            drawn = least - 1 + round((max(most, least) - least + 1) ** position)
            self.used[name] = max(least, min(most, int(self.given.get(name, drawn))))
        return max(least, min(most, int(self.used[name])))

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
        value, factor = values[name], source.choice((0, 0, 0.25, 0.7, 1.5, 4, 1e9))
        if isinstance(value, int) and factor:
            result[name] = round(max(value, 1) * factor)
        else:
            del result[name]
    return result


def batches(count: int, most: int, room: int, size: int) -> Iterator[range]:
    """Divides items of this size among requests."""
    step = max(1, min(most, room // size))
    return (range(first, min(count, first + step)) for first in range(0, count, step))

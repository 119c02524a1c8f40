"""Finds the commands of a page, and compares their output with what the page shows.

A block of `sh` is one step whose output the page leaves out. In a block of `console`, each `$ ` begins a step, and the
lines after it are its output. There, `…` stands for any text, also of several lines.
"""
import re
from dataclasses import dataclass, field


@dataclass
class Step:
    command: str
    line: int
    # `None` in a block of `sh`.
    shown: list[str] | None = None
    # The indices of the page's lines that hold the output.
    place: range = field(default_factory=lambda: range(0))


def steps(lines):
    found = []
    start = None
    for index, line in enumerate(lines):
        if not line.startswith("```"):
            continue
        if start is None:
            start = index
            continue
        if lines[start] == "```sh":
            found.append(Step("\n".join(lines[start + 1:index]), start + 2))
        elif lines[start] == "```console":
            found += transcript(lines, start + 1, index)
        start = None
    return found


def transcript(lines, first, end):
    prompts = [index for index in range(first, end) if lines[index].startswith("$ ")]
    for prompt, following in zip(prompts, [*prompts[1:], end]):
        output = prompt + 1
        while lines[output - 1].endswith("\\"):
            output += 1
        command = "\n".join(lines[prompt:output])[2:]
        yield Step(command, prompt + 1, lines[output:following], range(output, following))


def matches(shown, printed, varying, unordered):
    """Ignores the amount of white space, and whatever the regular expression `varying` matches."""
    def plain(lines):
        lines = [" ".join((re.sub(varying, "#", line) if varying else line).split()) for line in lines]
        return " ".join(filter(None, sorted(lines) if unordered else lines))

    pattern = ".*".join(re.escape(part.strip()) for part in plain(shown).split("…"))
    return re.fullmatch(pattern, plain(printed)) is not None

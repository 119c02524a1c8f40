"""Reads the planted bugs and locates the source text that they replace."""

import pathlib
import re

HERE = pathlib.Path(__file__).resolve().parent
REPOSITORY = HERE.parent.parent
FIELDS = {"rows", "file", "breaks", "was", "now"}
LIBRARY_FIELDS = FIELDS - {"rows"} | {"run", "shows"}


class Bug:
    def __init__(self, number, name):
        self.number, self.name, self.fields = number, name, {}

    def __str__(self):
        return f"bug {self.number} ({self.name})"

    def __getattr__(self, field):
        return self.fields[field]

    @property
    def mark(self):
        """The part of the original that is replaced, if it is an expression."""
        marked = re.search("«(.*)»", self.was, re.S)
        return marked.group(1) if marked else None

    def place(self, text):
        """Returns the span of `text` to replace. Matching ignores whitespace."""
        before, part, after = re.match("(?:(.*)«)?(.*?)(?:»(.*))?$", self.was, re.S).groups()
        pattern = r"(?<!\w)" + spaced(before) + "(" + spaced(part).removesuffix(r"\s*") + r")\s*" + spaced(after)
        found = list(re.finditer(pattern, text))
        if len(found) != 1:
            raise SystemExit(f"{self}: its original text occurs {len(found)} times in {self.file}, not once")
        return found[0].span(1)

    def replacement(self, original):
        """Returns code that chooses between the original and the bug at run time."""
        if self.mark is not None:
            return f"(isPlanted({self.number}) ? ({self.now}) : ({original}))"
        return f"if isPlanted({self.number}) {{\n{self.now}\n}} else {{\n{original}\n}}"


def spaced(text):
    return "".join(re.escape(word) + r"\s*" for word in re.findall(r"\w+|[^\w\s]", text or ""))


def read(library=None):
    """All bugs of the simulator and the servers, or those of one client library, in the order of their numbers."""
    bugs = {}
    fields = LIBRARY_FIELDS if library else FIELDS
    for path in sorted(HERE.glob(f"Libraries/{library}*.bugs" if library else "*.bugs")):
        bug, field = None, None
        for line in path.read_text().splitlines():
            head = re.fullmatch(r"\[(\d+)\] (\S+)", line)
            named = re.fullmatch(r"(\w+)( .*)?", line)
            if head:
                bug = Bug(int(head.group(1)), head.group(2))
                if bug.number in bugs or bug.number == 0:
                    raise SystemExit(f"{path.name}: the number {bug.number} is taken")
                bugs[bug.number] = bug
            elif named and bug and named.group(1) in fields - bug.fields.keys():
                field = named.group(1)
                bug.fields[field] = (named.group(2) or "").strip()
            elif line.startswith(" ") and bug and field:
                bug.fields[field] += "\n" + line.strip()
            elif line and not line.startswith("#"):
                raise SystemExit(f"{path.name}: cannot read the line: {line}")
    for bug in bugs.values():
        if missing := fields - bug.fields.keys():
            raise SystemExit(f"{bug}: has no {', '.join(sorted(missing))}")
    return [bugs[number] for number in sorted(bugs)]

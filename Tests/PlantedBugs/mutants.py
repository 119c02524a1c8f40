"""Finds the places where Swift source can be mutated mechanically. Every mutation stays within one line."""

import dataclasses
import json
import re

import bugs

# Where `mutate` lists its draw, in the copy.
LIST = ".mutants.json"
MODULES = [
    "Core/ConcordState", "Core/ConcordReplica", "Protocols/ConcordGateway", "Protocols/ConcordHTTP",
    "Protocols/ConcordEndpoints", "Protocols/ConcordZooKeeper", "Protocols/ConcordEtcd", "Protocols/ConcordConsul",
    "Protocols/ConcordDNS", "Core/ConcordRaft", "Core/ConcordStorage", "Core/ConcordModel", "Client/ConcordClient",
]
# Only clients run this code.
LEFT_OUT = {"HTTPResponseParser.swift"}
OTHER_BOUND = {"<": "<=", "<=": "<", ">": ">=", ">=": ">"}
KEYWORDS = r"(?:let|var|case|default|return|throws?|if|guard|else|for|while|repeat|switch|do|defer|break|continue)\b"
# An assignment or a call. Dropping an assertion changes nothing in a correct program.
STATEMENT = re.compile(
    rf"(?!{KEYWORDS}|\w+\(set\)|precondition|assert|fatalError|init\b|self\.init\b|self =)(?:try )?"
    r"[a-z_][\w.?]*(?:\[.*\][\w.?]*)?(?: [-+|&]*= .*[^{(\[,=]|\(.*\))")


@dataclasses.dataclass
class Mutant:
    kind: str
    file: str
    line: int
    column: int
    was: str
    now: str
    number: int = 0

    @property
    def name(self):
        return f"{self.kind}:{self.file.rsplit('/', 1)[1]}:{self.line}"

    def __str__(self):
        return f"{self.number} {self.name}: {self.was} → {self.now or 'nothing'}"

    def applied(self, line):
        """Returns the line with code that chooses between the original and the mutant at run time."""
        chosen = f"isPlanted({self.number})"
        code = f"({chosen} ? ({self.now}) : ({self.was}))" if self.now else f"if !{chosen} {{ {self.was} }}"
        return line[:self.column] + code + line[self.column + len(self.was):]


def masked(text):
    """Blanks the comments and the contents of strings, and keeps every position."""
    def blank(match):
        return re.sub(r"[^\n]", " " if match[0].startswith("//") else "~", match[0])

    literals = r'//.*|#"(?!"").*?"#|"""[\s\S]*?"""|"(?:\\\((?:[^()\n]|\([^()\n]*\))*\)|\\.|[^"\\\n])*"'
    return re.sub(literals, blank, text)


def depths(code):
    """Yields each character with its position and the number of brackets that are open before it."""
    depth = 0
    for position, character in enumerate(code):
        yield position, character, depth
        depth += (character in "([{") - (character in ")]}")


def clauses(code):
    """Yields the span of each Boolean clause of a condition that begins and ends on this line."""
    keyword = re.match(r"\s*(?:\} else )?(?:if|guard|while) ", code)
    if not keyword:
        return
    start = keyword.end()
    for offset, character, depth in depths(code[keyword.end():]):
        position = keyword.end() + offset
        is_last = code.startswith((" else", " {"), position)
        if depth == 0 and (character == "," or is_last):
            if code[start:position].strip() and not re.match(r"(?:let|var|case)\b|#|true$", code[start:position]):
                yield start, position
            if is_last:
                return
            start = position + 2


def is_statement(before, code, after):
    """Whether the line is a whole statement, and not the only expression of a block, which may be its value."""
    is_balanced = sum(map(code.count, "([{")) == sum(map(code.count, ")]}"))
    is_continued = re.search(r"[,(\[=]$|^(?:if|guard|while)$", before) or re.match(r"[.&|+?:)\]{]|else\b", after)
    is_alone = re.search(r"(?:[{:]|\bin)$", before) and re.match(r"\}|case\b|default\b", after)
    return STATEMENT.fullmatch(code) and is_balanced and not is_continued and not (is_alone and code.endswith(")"))


def local_lines(codes, number):
    """Returns the lines of the enclosing function that precede a line."""
    starts = [start for start in range(number) if re.search(r"\bfunc |^    \w.* var .*\{$", codes[start])]
    return codes[starts[-1] if starts else number:number]


def initializes(code, earlier):
    """Whether the statement assigns a local that was declared without a value. The compiler insists on it."""
    assigned = re.match(r"(\w+) = ", code)
    # Only an optional variable starts as nil.
    declared = assigned and rf"\s*(?:let {assigned[1]}: [^=]*|var {assigned[1]}: [^=]*[^?=\s]\s*)"
    return declared and any(re.fullmatch(declared, line) for line in earlier)


def places(file):
    """Yields all mutants of a file."""
    text = (bugs.REPOSITORY / file).read_text()
    lines, codes = text.split("\n"), masked(text).split("\n")
    filled = [number for number, code in enumerate(codes) if code.strip()]
    initializer = None
    for before, number, after in zip(filled, filled[1:], filled[2:]):
        line, code = lines[number], codes[number].rstrip()
        indent = len(code) - len(code.lstrip())
        for start, end in clauses(code):
            clause = line[start:end]
            yield Mutant("negated", file, number + 1, start, clause, f"!({clause})")
            for bound in re.finditer(r"(?<= )[<>]=?(?= )", code[start:end]):
                moved = clause[:bound.start()] + OTHER_BOUND[bound[0]] + clause[bound.end():]
                yield Mutant("bound", file, number + 1, start, clause, moved)
        for one in re.finditer(r"(?<= [-+] )1\b(?![._])", code):
            yield Mutant("bound", file, number + 1, one.start(), "1", "0")
        # The compiler insists on the assignments of an initializer.
        if re.search(r"(?<![.\w])init\??[(<]", code) and not code.endswith("}"):
            initializer = indent
        elif initializer is not None and indent <= initializer and code.endswith("}"):
            initializer = None
        elif (initializer is None and is_statement(codes[before].strip(), code.strip(), codes[after].strip())
              and not initializes(code.strip(), local_lines(codes, number))):
            yield Mutant("dropped", file, number + 1, indent, line[indent:len(code)], "")


def everywhere():
    files = [path for module in MODULES for path in sorted((bugs.REPOSITORY / "Sources" / module).rglob("*.swift"))]
    files = [path for path in files if path.name not in LEFT_OUT]
    return [mutant for path in files for mutant in places(str(path.relative_to(bugs.REPOSITORY)))]


def write(directory, drawn):
    (directory / LIST).write_text(json.dumps([dataclasses.asdict(mutant) for mutant in drawn], indent=1))


def read(directory):
    """Returns the mutants that were built into a copy."""
    return [Mutant(**fields) for fields in json.loads((directory / LIST).read_text())]

"""Finds the subjects, their parts, and the cases of a part. Each case gets namespaces and a directory of its own.

A part is a file test_NAME.py or test_NAME.sh in its subject's folder, whose first line of text says what it tests.
A script is one case. A module has one of these:

    main       a function, which is the only case
    CASES      a list of functions, each of which is a case
    unittest's classes, which are one case together, unless the subject has `each_test`

A function fails by raising an error or returning False. Its parameters with defaults are options of the command line,
and `*words` gets what follows `--`. A case has no network, so a module fetches what it needs in a function `install`,
which runs before and may take the name of the case's function.
"""
import functools
import importlib
import inspect
import io
import os
import re
import sys
import tomllib
import unittest
from collections.abc import Callable, Iterator, Sequence
from dataclasses import dataclass
from pathlib import Path
from typing import Any

from launcher import ENVIRONMENT, PROGRAMS, ROOT, Member

HOME = ROOT / "Tests/EndToEnd"
Function = Callable[..., object]


@dataclass
class Part:
    name: str
    path: Path
    # This is "quick", "long" or "named", as in subjects.toml.
    length: str

    @property
    def is_quick(self) -> bool:
        return self.length == "quick"

    @property
    def summary(self) -> str:
        return re.findall(r'(?m)^(?:"""|# )(.*?)(?:""")?$', self.path.read_text())[0]

    def run_script(self, *words: str) -> None:
        os.execvpe("bash", ["bash", self.path, *words], ENVIRONMENT | {"CONCORD_BIN": str(PROGRAMS)})


@dataclass
class Case:
    part: Part
    name: str
    function: Function

    @property
    def options(self) -> dict[str, Any]:
        parameters = inspect.signature(self.function).parameters.values()
        return {one.name: one.default for one in parameters if one.default is not one.empty}

    @property
    def takes_words(self) -> bool:
        return "words" in inspect.signature(self.function).parameters

    @property
    def help(self) -> str | None:
        return inspect.getdoc(self.function) if inspect.isfunction(self.function) else None

    def install(self) -> None:
        if install := getattr(sys.modules.get(self.part.path.stem), "install", None):
            if inspect.signature(install).parameters:
                install(self.function.__name__)
            else:
                once(install)


@functools.cache
def once(function: Function) -> None:
    function()


@dataclass
class Subject:
    """A table of subjects.toml, which explains the fields."""

    name: str
    about: str
    long: Sequence[str] = ()
    named: Sequence[str] = ()
    needs: Sequence[str] = ()
    jobs: int = 1
    seconds: int = 600
    each_test: bool = False
    python: str | None = None
    path: str | None = None

    @functools.cached_property
    def folder(self) -> Path:
        return next(folder for folder in HOME.iterdir() if folder.name.lower() == self.name)

    @functools.cached_property
    def parts(self) -> dict[str, Part]:
        files = {path.stem.removeprefix("test_").replace("_", "-"): path for path in sorted(self.folder.glob("test_*"))}
        lengths = dict.fromkeys(files, "quick") | dict.fromkeys(self.long, "long") | dict.fromkeys(self.named, "named")
        return {name: Part(name, files[name], length) for name, length in lengths.items()}

    def cases(self, names: Sequence[str], patterns: Sequence[str]) -> list[Case]:
        """Imports the parts. A name is that of a part, or of some of its cases, as in `move.large`."""
        sys.path[:0] = [str(self.folder), *([str(ROOT / self.path)] if self.path else [])]
        cases = []
        for name in names:
            if not (part := self.parts.get(name.split(".")[0])):
                raise LookupError(f"{self.name} has no part {name}; --list names them")
            found = [case for case in self.cases_of(part, patterns) if f"{case.name}.".startswith(f"{name}.")]
            if not found and not patterns:
                raise LookupError(f"{self.name} has no case {name}")
            cases += found
        if not cases:
            raise LookupError("no case matches")
        return cases

    def cases_of(self, part: Part, patterns: Sequence[str]) -> list[Case]:
        def is_wanted(name: str) -> bool:
            return any(text in name for text in patterns or [""])

        module: Any = importlib.import_module(part.path.stem) if part.path.suffix == ".py" else None
        if not module or hasattr(module, "main"):
            functions = {part.name: module.main if module else part.run_script}
        elif hasattr(module, "CASES"):
            functions = {f"{part.name}.{one.__name__.replace('_', '-')}": one for one in module.CASES}
        else:
            loaded = flatten(unittest.defaultTestLoader.loadTestsFromModule(module))
            tests = {f"{part.name}.{test.id().split('.', 1)[1]}": test for test in loaded}
            groups = {name: [test] for name, test in tests.items() if is_wanted(name)}
            if groups and not self.each_test:
                groups = {part.name: [test for [test] in groups.values()]}
            return [Case(part, name, functools.partial(pass_tests, group)) for name, group in groups.items()]
        return [Case(part, name, function) for name, function in functions.items() if is_wanted(name)]


def flatten(suite: unittest.TestSuite) -> Iterator[unittest.TestCase]:
    for test in suite:
        yield from flatten(test) if isinstance(test, unittest.TestSuite) else [test]


def pass_tests(tests: Sequence[unittest.TestCase]) -> bool:
    report = io.StringIO()
    # The tests leave their processes and sockets to the namespaces.
    result = unittest.TextTestRunner(report, verbosity=2, warnings="ignore").run(unittest.TestSuite(tests))
    if not result.wasSuccessful() or result.skipped:
        print(report.getvalue())
    elif len(tests) > 1:
        print(f"{result.testsRun} tests")
    return result.wasSuccessful()


def on_either(concord: type[Member], original: type[Member], *functions: Function) -> list[Function]:
    """Makes cases of functions that take the class of their servers. With `--original`, they get that of the other."""
    def case_of(function: Function, servers: tuple[type[Member], type[Member]]) -> Function:
        def case(original: bool = False) -> object:
            return function(servers[original])

        case.__name__, case.__doc__ = function.__name__, function.__doc__
        return case

    return [case_of(function, (concord, original)) for function in functions]


SUBJECTS = {name: Subject(name, **table) for name, table in tomllib.loads((HOME / "subjects.toml").read_text()).items()}

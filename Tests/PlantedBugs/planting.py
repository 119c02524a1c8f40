"""Makes and builds a copy of the repository in which some files have bugs that are enabled at run time."""

import re
import subprocess

import bugs

SWITCH = "Sources/Core/ConcordBytes/PlantedBug.swift"
SWITCH_TEXT = r"""import Glibc

private let isOff: UInt8 = 0, isOn: UInt8 = 1, isUnreached: UInt8 = 2

/// One byte per bug. With PLANTED_REACH, a program on one thread names each bug whose code it runs.
nonisolated(unsafe) private let switches: UnsafeMutablePointer<UInt8> = {
    let count = 1 << 14
    let switches = UnsafeMutablePointer<UInt8>.allocate(capacity: count)
    unsafe switches.initialize(repeating: getenv("PLANTED_REACH") == nil ? isOff : isUnreached, count: count)
    let text = unsafe getenv("PLANTED_BUG").map { unsafe String(cString: $0) } ?? ""
    for number in text.split(separator: ",").compactMap({ Int($0) }) where (0..<count).contains(number) {
        unsafe switches[number] |= isOn
    }
    return unsafe switches
}()

@inline(never) @usableFromInline
package func isPlanted(_ number: Int) -> Bool {
    let state = unsafe switches[number]
    return state & isUnreached == 0 ? state == isOn : reach(number)
}

@inline(never)
private func reach(_ number: Int) -> Bool {
    print("reached bug \(number)")
    unsafe switches[number] &= isOn
    return unsafe switches[number] == isOn
}
"""


def planted(chosen):
    """Returns the new text of every Swift file that one of the bugs changes."""
    edits = {}
    for bug in chosen:
        span = bug.place((bugs.REPOSITORY / bug.file).read_text())
        edits.setdefault(bug.file, {}).setdefault(span, []).append(bug)
    changed = {}
    for file, places in edits.items():
        text = (bugs.REPOSITORY / file).read_text()
        begun = len(text)
        for (start, end), here in sorted(places.items(), reverse=True):
            if end > begun:
                raise SystemExit(f"{here[0]}: its location overlaps another bug's")
            begun, part = start, text[start:end]
            for bug in here:
                part = bug.replacement(part)
            text = text[:start] + part + text[end:]
        changed[file] = text
    return changed


def copy(directory, changed, switch=SWITCH):
    """Brings the copy up to date. `changed` has the text of the files with bugs, whose line numbers are kept. If they
    are all in one module, `switch` can be a file of that module."""
    if switch == SWITCH:
        changed = {file: importing_switch(text) for file, text in changed.items()}
    changed = {switch: SWITCH_TEXT, **changed}
    listed = subprocess.run(
        ["git", "ls-files", "-z"], cwd=bugs.REPOSITORY, capture_output=True, text=True, check=True)
    kept = {file for file in listed.stdout.split("\0") if file} | changed.keys()
    for old in directory.glob("[!.]*/**/*"):
        if old.is_file() and str(old.relative_to(directory)) not in kept:
            old.unlink()
    for file in sorted(kept):
        source, target = bugs.REPOSITORY / file, directory / file
        content = changed[file].encode() if file in changed else source.read_bytes()
        # Leave unchanged files alone, so that they are not rebuilt.
        if not target.exists() or target.read_bytes() != content:
            target.parent.mkdir(parents=True, exist_ok=True)
            target.write_bytes(content)
            target.chmod(0o644 if file == switch else source.stat().st_mode)


def importing_switch(text):
    if re.search(r"(?m)^(package |public )?import ConcordBytes$", text):
        return text
    return ("public " if "@inlinable" in text else "") + "import ConcordBytes; " + text


def build(directory, product, check=False, **options):
    """Builds one program. The options go to `subprocess.run`."""
    command = ["env", "-u", "CI", "swift", "build", "-c", "release"]
    return subprocess.run([*command, "--product", product], cwd=directory, check=check, **options)

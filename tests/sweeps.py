#!/usr/bin/env python3
"""Sweeps every scenario of the labs with seeds 0 to 1,000, and keeps in docs/src/swept.md how far that has come.

    tests/sweeps.py                  goes on where the table ends, with the quickest scenarios first
    tests/sweeps.py splitdim         only the scenarios with this word in their name
    tests/sweeps.py --check          plays no new seeds, but takes out of the table what is no longer true

It takes many hours, and can be interrupted at any time. SQUALL names the program, by default target/release/squall.
Exit: 0 if all seeds were played and passed, 1 if one did not pass, 2 if some are left.
"""

import hashlib
import json
import os
import re
import subprocess
import sys
from dataclasses import dataclass
from pathlib import Path

ROOT = Path(__file__).resolve().parent.parent
PAGE = ROOT / "docs/src/swept.md"
SQUALL = os.path.abspath(os.environ.get("SQUALL", ROOT / "target/release/squall"))
SEEDS = 1001
SEEDS_AT_ONCE = 100
HEAD = "| scenario | seeds played | did not pass | ms a run | fingerprint |\n|---|---|---|---|---|\n"


@dataclass
class Row:
    name: str
    played: int
    failed: list
    run_ms: int
    fingerprint: str

    def __str__(self):
        failed = ", ".join(map(str, self.failed)) or "none"
        return f"| {self.name} | {self.played} | {failed} | {self.run_ms} | `{self.fingerprint}` |\n"


def main(words):
    story, rows = read_page()
    folders = [ROOT / "scenarios"]
    wanted = [word for word in words if word != "--check"]
    if wanted:
        folders = [path(name) for name in rows if any(word in name for word in wanted)]
        if not folders:
            sys.exit(f"no scenario of {PAGE.relative_to(ROOT)} has `{wanted[0]}` in its name")
    fresh = [first_row(run) for run in sweep(folders, 0, 1)]
    for row in fresh:
        kept = rows.get(row.name)
        if kept is None or kept.fingerprint != row.fingerprint:
            print(f"{row.name}: {'has changed' if kept else 'is new'}, and begins with seed 0", flush=True)
            rows[row.name] = row
    if not wanted:
        rows = {row.name: rows[row.name] for row in fresh}
    write_page(story, rows)

    chosen = [rows[row.name] for row in fresh]
    for row in sorted(chosen, key=lambda row: (SEEDS - row.played) * row.run_ms):
        while row.played < SEEDS and "--check" not in words:
            runs = sweep([path(row.name)], row.played, min(row.played + SEEDS_AT_ONCE, SEEDS))
            row.played += len(runs)
            row.failed += failed(runs)
            write_page(story, rows)
            print(row, end="", flush=True)
    if any(row.failed for row in chosen):
        return 1
    return 0 if all(row.played == SEEDS for row in chosen) else 2


def path(name):
    return ROOT / "scenarios" / f"{name}.yaml"


def sweep(paths, first, end):
    """The runs of a sweep that has come to its end."""
    command = [SQUALL, "sweep", *(one.relative_to(ROOT) for one in paths), "--seeds", f"{first}..{end}"]
    done = subprocess.run([*command, "--format", "json", "--run-time", "30m"], cwd=ROOT, capture_output=True, text=True)
    lines = [json.loads(line) for line in done.stdout.splitlines()]
    if not lines or lines[-1].get("summary", {}).get("ended") != "complete":
        sys.exit(f"the sweep did not come to its end:\n{done.stderr}")
    return lines[:-1]


def failed(runs):
    return [run["seed"] for run in runs if run["verdict"] != "passed"]


def first_row(run):
    """What is known of a scenario after seed 0. The fingerprint is that of its trace, and of the file with what it expects."""
    text = (ROOT / run["file"]).read_text()
    fingerprint = hashlib.sha256(f"{run.get('trace_hash')}{text}".encode()).hexdigest()[:8]
    name = str(Path(run["file"]).relative_to("scenarios").with_suffix(""))
    return Row(name, 1, failed([run]), run["wall_ms"], fingerprint)


def read_page():
    story, _, table = PAGE.read_text().partition(HEAD)
    rows = {}
    for line in table.splitlines():
        name, played, seeds, run_ms, fingerprint = (cell.strip(" `") for cell in line.split("|")[1:-1])
        if name != "all":
            rows[name] = Row(name, int(played), list(map(int, re.findall(r"\d+", seeds))), int(run_ms), fingerprint)
    return story, rows


def write_page(story, rows):
    rows = [rows[name] for name in sorted(rows)]
    played, lost = sum(row.played for row in rows), sum(len(row.failed) for row in rows)
    total = f"| all | {played} of {SEEDS * len(rows)} | {lost or 'none'} | | |\n"
    new = PAGE.with_suffix(".new")
    new.write_text(story + HEAD + total + "".join(map(str, rows)))
    new.replace(PAGE)


if __name__ == "__main__":
    try:
        sys.exit(main(sys.argv[1:]))
    except KeyboardInterrupt:
        sys.exit(2)

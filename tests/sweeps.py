#!/usr/bin/env python3
"""Plays every sweep of the labs with seeds 0 to 1,000, and keeps in docs/src/swept.md how far that has come.

    tests/sweeps.py                  goes on where the table ends; the sweeps take turns
    tests/sweeps.py splitdim         only the sweeps with this word in their name
    tests/sweeps.py --check          plays no new seeds, but takes out of the table what is no longer true

It takes many hours, and can be interrupted at any time. SQUALL names the program, by default target/release/squall.
Exit: 0 if all seeds were played and ended as their scenarios say, 1 if some did not, 2 if some are left.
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
HEAD = "| sweep | seeds played | failed as they may | did not pass otherwise | ms a run | fingerprint |\n|---|---|---|---|---|---|\n"


@dataclass
class Row:
    name: str  # a scenario, and the options of its sweep
    fingerprint: str
    failed: list
    run_ms: int = 0  # of the last runs
    played: int = 0
    known: int = 0
    may_percent: float = 0

    def add(self, runs):
        self.played += len(runs)
        self.run_ms = sum(run["wall_ms"] for run in runs) // len(runs)
        for run in runs:
            if "may_fail" in run:
                self.known += 1
                self.may_percent = run["may_fail"]["share"] * 100
            elif run["verdict"] != "passed":
                self.failed.append(run["seed"])

    def has_failed(self):
        """Stricter than `squall sweep`, which allows for bad luck."""
        return bool(self.failed) or self.known > SEEDS * self.may_percent / 100

    def __str__(self):
        known = f"{self.known} ({self.may_percent:g} % may)" if self.known else "none"
        failed = ", ".join(map(str, self.failed)) or "none"
        return f"| {self.name} | {self.played} | {known} | {failed} | {self.run_ms} | `{self.fingerprint}` |\n"


def main(words):
    story, rows = read_page()
    wanted = [word for word in words if word != "--check"]
    names = [name for name in rows if any(word in name for word in wanted)] if wanted else all_names()
    if not names:
        sys.exit(f"no sweep of {PAGE.relative_to(ROOT)} has `{wanted[0]}` in its name")
    for name in names:
        row, kept = first_row(name), rows.get(name)
        if kept is None or kept.fingerprint != row.fingerprint:
            print(f"{name}: {'has changed' if kept else 'is new'}, and begins with seed 0", flush=True)
            rows[name] = row
    if not wanted:
        rows = {name: rows[name] for name in names}
    write_page(story, rows)

    chosen = [rows[name] for name in names]
    # The sweeps take turns. A failure may change a double, and then all that was played with it must be played again.
    while "--check" not in words and (row := min(chosen, key=lambda row: (row.played, row.run_ms))).played < SEEDS:
        row.add(sweep(row.name, row.played, min(row.played + SEEDS_AT_ONCE, SEEDS)))
        write_page(story, rows)
        print(row, end="", flush=True)
    if any(row.has_failed() for row in chosen):
        return 1
    return 0 if all(row.played == SEEDS for row in chosen) else 2


def all_names():
    """Each scenario that keeps no failure. One in which seeds draw faults has none without `--explore`, and is swept in each variant."""
    names = []
    for file in sorted((ROOT / "scenarios").rglob("*.yaml")):
        text = file.read_text()
        if not re.search(r"^scenario:", text, re.M) or re.search(r"^(fails:|verdict: (?!passed))", text, re.M):
            continue
        name = str(file.relative_to(ROOT / "scenarios").with_suffix(""))
        if not re.search(r"^ +explore:", text, re.M):
            names.append(name)
            continue
        # One that is written as `name: {}` is the file as it stands.
        variants = re.findall(r"^  ([\w.-]+):(?! \{\})", text.partition("\nvariants:\n")[2], re.M)
        names += [f"{name} --explore", *(f"{name} --explore --variant {variant}" for variant in variants)]
    return names


def sweep(name, first, end):
    """The runs of a sweep that has come to its end."""
    scenario, *options = name.split()
    command = [SQUALL, "sweep", f"scenarios/{scenario}.yaml", *options, "--seeds", f"{first}..{end}"]
    done = subprocess.run([*command, "--format", "json", "--run-time", "30m"], cwd=ROOT, capture_output=True, text=True)
    lines = [json.loads(line) for line in done.stdout.splitlines()]
    if not lines or lines[-1].get("summary", {}).get("ended") != "complete":
        sys.exit(f"the sweep of {name} did not come to its end:\n{done.stderr}")
    return lines[:-1]


def first_row(name):
    """What is known of a sweep after seed 0. The fingerprint is that of its trace, and of the file with what it expects."""
    [run] = sweep(name, 0, 1)
    text = (ROOT / run["file"]).read_text()
    fingerprint = hashlib.sha256(f"{run.get('trace_hash')}{text}".encode()).hexdigest()[:8]
    row = Row(name, fingerprint, failed=[])
    row.add([run])
    return row


def read_page():
    story, _, table = PAGE.read_text().partition(HEAD)
    rows = {}
    for line in table.splitlines():
        name, played, known, seeds, run_ms, fingerprint = (cell.strip(" `") for cell in line.split("|")[1:-1])
        if name != "all":
            known, may_percent = re.findall(r"[\d.]+", known) or (0, 0)
            failed = list(map(int, re.findall(r"\d+", seeds)))
            rows[name] = Row(name, fingerprint, failed, int(run_ms), int(played), int(known), float(may_percent))
    return story, rows


def write_page(story, rows):
    rows = [rows[name] for name in sorted(rows)]
    played, known, lost = (sum(of(row) for row in rows) for of in (lambda r: r.played, lambda r: r.known, lambda r: len(r.failed)))
    total = f"| all | {played} of {SEEDS * len(rows)} | {known or 'none'} | {lost or 'none'} | | |\n"
    new = PAGE.with_suffix(".new")
    new.write_text(story + HEAD + total + "".join(map(str, rows)))
    new.replace(PAGE)


if __name__ == "__main__":
    try:
        sys.exit(main(sys.argv[1:]))
    except KeyboardInterrupt:
        sys.exit(2)

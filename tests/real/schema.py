#!/usr/bin/env python3
"""Validates every scenario file in the repository against `squall schema` with a standard JSON Schema validator.

Usage: target/debug/squall schema | tests/real/schema.py     (needs the Python packages jsonschema and PyYAML)
"""

import json
import pathlib
import sys

import jsonschema
import yaml


def with_text_keys(value):
    """Converts all mapping keys to strings, as JSON requires."""
    if isinstance(value, dict):
        return {str(key): with_text_keys(one) for key, one in value.items()}
    return [with_text_keys(one) for one in value] if isinstance(value, list) else value


def scenarios():
    root = pathlib.Path(__file__).resolve().parents[2]
    for directory in ("examples", "scenarios", "sim", "tests"):
        for path in sorted((root / directory).rglob("*.yaml")):
            lines = [line for line in path.read_text().splitlines() if line and line[0] not in "#-"]
            if lines and lines[0].startswith("scenario:"):
                yield path, with_text_keys(yaml.safe_load(path.read_text()))


validator = jsonschema.Draft7Validator(json.load(sys.stdin))
seen = errors = 0
for path, scenario in scenarios():
    seen += 1
    for error in validator.iter_errors(scenario):
        errors += 1
        print(f"{path}: {error.json_path}: {error.message[:200]}")
    # The schema must reject a misspelt key.
    scenario.setdefault("phases", [{"phase": "p", "for": "1s"}])[0]["stepz"] = []
    if validator.is_valid(scenario):
        errors += 1
        print(f"{path}: `stepz` in a phase is accepted")
print(f"{seen} scenarios, {errors} errors")
sys.exit(errors > 0 or seen < 50)

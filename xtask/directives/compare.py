#!/usr/bin/env python3
# Checks that `squall validate` accepts and rejects the same directives as the real nginx or HAProxy.
#
#     cargo xtask directives nginx|haproxy
#
# Inserts each line of xtask/directives/PROGRAM.txt into a minimal configuration, in the context that its [section]
# names. DIRECTORY in a line is replaced by an existing directory.
# A line that starts with `! ` is valid, but the emulator must reject it. Exits with 1 on any other difference.

import argparse
import os
import re
import shutil
import subprocess
import sys
import tempfile
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

NGINX = "{main}\nevents {{ {events} }}\nhttp {{\n{http}\nserver {{ listen 8100;\n{server}\n}} }}\n"
HAPROXY = """global
 {global}
defaults
 mode tcp
 timeout connect 5s
 timeout client 5s
 timeout server 5s
 {defaults}
listen l
 bind *:8200
 {listen}
backend b
 server a 127.0.0.1:9
"""
BAD_INPUT = 254
# The configuration template, the file extension, and the options that test a file.
PROGRAMS = {"nginx": (NGINX, "conf", ["-t", "-c"]), "haproxy": (HAPROXY, "cfg", ["-c", "-f"])}


def main():
    parser = argparse.ArgumentParser(prog="cargo xtask directives")
    parser.add_argument("program", choices=PROGRAMS)
    program = parser.parse_args().program
    if not shutil.which(program):
        parser.error(f"{program} is not installed")
    cases = list(read_cases(program))
    with ThreadPoolExecutor(os.cpu_count()) as pool:
        results = list(pool.map(lambda case: validate(program, *case[:2]), cases))
    unexpected = 0
    for (section, line, is_unsupported), (real, squall) in zip(cases, results):
        allowed = [(True, BAD_INPUT)] if is_unsupported else [(True, 0), (False, BAD_INPUT)]
        if real.returncode < 0 or (real.returncode == 0, squall.returncode) not in allowed:
            unexpected += 1
            print(f"[{section}] {line}: {program} exited with {real.returncode}, Squall with {squall.returncode}")
            print(real.stderr + squall.stderr)
    print(f"{len(cases)} lines: {sum(case[2] for case in cases)} unsupported, {unexpected} unexpected results")
    return 1 if unexpected else 0


def read_cases(program):
    """Yields (section, line, is_unsupported)."""
    section = None
    for line in Path(__file__).with_name(f"{program}.txt").read_text().splitlines():
        if header := re.fullmatch(r"\[(\w+)\]", line):
            section = header[1]
        elif line:
            yield section, line.removeprefix("! "), line.startswith("! ")


def validate(program, section, line):
    """Returns the completed processes of the real program and of Squall."""
    template, extension, options = PROGRAMS[program]
    if section == "listen" and not line.startswith(("server", "dispatch")):
        line += "\n server s 127.0.0.1:1 check"
    sections = dict.fromkeys(re.findall(r"\{(\w+)\}", template), "") | {section: line}
    with tempfile.TemporaryDirectory() as directory:
        # Squall provides the `mime.types` of the nginx image, whereas nginx needs the file.
        Path(directory, "mime.types").write_text("types { text/html html; }")
        file = Path(directory, f"{program}.{extension}")
        file.write_text(template.format_map(sections).replace("DIRECTORY", directory))
        commands = [program, *options, file], [os.environ["SQUALL"], "validate", file]
        return [subprocess.run(command, capture_output=True, text=True) for command in commands]


sys.exit(main())

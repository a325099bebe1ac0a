#!/usr/bin/env python3
# Checks that `squall validate` accepts and rejects the same directives as the real nginx or HAProxy.
#
#     cargo xtask directives nginx|haproxy
#
# Inserts each line of xtask/directives/PROGRAM.txt into a minimal configuration, in the context that its [section]
# names, and prints the lines on which the two disagree. DIRECTORY in a line is replaced by an existing directory.
# Exits with 1 if Squall accepts a line that the real program rejects. Unsupported directives are only listed.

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
        results = list(pool.map(lambda case: validate(program, *case), cases))
    only_real = only_squall = 0
    for (section, line), (real, squall) in zip(cases, results):
        if (real.returncode == 0) == (squall.returncode == 0):
            continue
        only_real += real.returncode == 0
        only_squall += squall.returncode == 0
        error = re.search(r"^error.*|\[(emerg|ALERT)\].*", (real if real.returncode else squall).stderr, re.M)
        print(f"only {'Squall' if real.returncode else program} accepts [{section}] {line}")
        print(f"    {error[0][:160] if error else ''}")
    print(f"{len(cases)} lines: {only_real} accepted only by {program}, {only_squall} accepted only by Squall")
    return 1 if only_squall else 0


def read_cases(program):
    """Yields (section, line) pairs."""
    section = None
    for line in Path(__file__).with_name(f"{program}.txt").read_text().splitlines():
        if header := re.fullmatch(r"\[(\w+)\]", line):
            section = header[1]
        elif line:
            yield section, line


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

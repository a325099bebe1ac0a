"""Creates a file once. If it is killed meanwhile, the file stays empty."""

import os
import time

if not os.path.exists("/tmp/state"):
    time.sleep(0.5)
    with open("/tmp/state", "w") as state:
        time.sleep(1)
        state.write("ready")
time.sleep(1e6)

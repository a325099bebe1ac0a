import os
import subprocess

import pytest


@pytest.fixture
def step():
    """Performs a scenario step, and returns when it has taken effect."""
    return lambda text: subprocess.run([os.environ["SQUALL"], "step", text], check=True)

import time
from urllib.request import Request, urlopen


def send(method, path):
    """Retries until the service and its database are available."""
    for _ in range(60):
        try:
            return urlopen(Request(f"http://notes:8000/{path}", method=method)).read().decode()
        except OSError:
            time.sleep(0.5)
    raise TimeoutError(path)


def test_note_survives_a_database_crash(step):
    send("PUT", "milk/2")
    step("{kill: db, for: 1s}")
    assert send("GET", "milk") == "2", "the note was lost"

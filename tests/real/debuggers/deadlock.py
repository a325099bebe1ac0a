"""Two threads deadlock."""

import threading
import time

first, second = threading.Lock(), threading.Lock()


def lock_both(one, other):
    one.acquire()
    time.sleep(1)
    other.acquire()


def charge():
    lock_both(first, second)


def refund():
    lock_both(second, first)


threading.Thread(target=refund).start()
charge()

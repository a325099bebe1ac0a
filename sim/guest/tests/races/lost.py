"""Two threads, each of which reads a number, computes, and writes it back."""

import threading
total = 0
def work():
    global total
    for _ in range(1000):
        seen = total
        for _ in range(100): pass
        total = seen + 1
threads = [threading.Thread(target=work) for _ in range(2)]
for thread in threads: thread.start()
for thread in threads: thread.join()
print('total', total)
raise SystemExit(total != 2000)

# Tasks over Redis on another machine.
app() {
    cat >/tmp/tasks.py <<END
from celery import Celery
app = Celery("tasks", broker="redis://two", backend="redis://two")
@app.task
def add(a, b): return a + b
END
    cd /tmp
}
one() { app; exec celery -A tasks worker --concurrency 2 --loglevel ERROR; }
two() { exec redis-server --protected-mode no --bind 0.0.0.0 --save ''; }
probe() { app; python3 -c "import tasks; assert tasks.add.delay(2, 3).get(timeout=3) == 5"; }

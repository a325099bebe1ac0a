# With SQLite, in two processes.
one() {
    cat >/tmp/app.py <<END
import sqlite3
from django.conf import settings
from django.core.wsgi import get_wsgi_application
from django.http import HttpResponse
from django.urls import path
settings.configure(ROOT_URLCONF=__name__, ALLOWED_HOSTS=["*"], SECRET_KEY="x")
def hello(request):
    with sqlite3.connect("/tmp/db") as db:
        db.execute("create table if not exists t (n)")
        db.execute("insert into t values (1)")
        return HttpResponse(f"hi {db.execute('select count(*) from t').fetchone()}")
urlpatterns = [path("", hello)]
app = get_wsgi_application()
END
    cd /tmp && exec gunicorn -w 2 -b 0.0.0.0:80 app:app
}
probe() { curl -fsS -m 3 http://one/; }

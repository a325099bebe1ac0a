"""An HTTP server on port 8000: server.py bare|flask|fastapi|django [MODULE TO IMPORT...]"""
import importlib
import sys

for module in sys.argv[2:]:
    importlib.import_module(module)

if sys.argv[1] == "flask":
    import flask

    app = flask.Flask("server")
    app.get("/")(lambda: "ok")
    app.run("0.0.0.0", 8000)
elif sys.argv[1] == "fastapi":
    import fastapi
    import uvicorn

    app = fastapi.FastAPI()
    app.get("/")(lambda: "ok")
    uvicorn.run(app, host="0.0.0.0", port=8000)
elif sys.argv[1] == "django":
    from django import conf, http, urls
    from django.core import wsgi
    from django.core.servers import basehttp

    apps = [f"django.contrib.{name}" for name in ("admin", "auth", "contenttypes")]
    conf.settings.configure(ROOT_URLCONF=__name__, ALLOWED_HOSTS=["*"], SECRET_KEY="key", INSTALLED_APPS=apps)
    urlpatterns = [urls.path("", lambda _: http.HttpResponse("ok"))]
    basehttp.run("0.0.0.0", 8000, wsgi.get_wsgi_application())
else:
    from http import server

    class Handler(server.BaseHTTPRequestHandler):
        def do_GET(self):
            self.send_response(200)
            self.send_header("Content-Length", "0")
            self.end_headers()

    server.HTTPServer(("0.0.0.0", 8000), Handler).serve_forever()

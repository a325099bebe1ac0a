//! Tests that common web frameworks run deterministically as guests.

use crate::harness::{GuestHost, assert_logged, run_twice};

const CLIENT: &str =
    "sleep 2; until curl -s http://10.0.0.2:8000/hello/first; do sleep 0.5; done; echo
curl --no-progress-meter --parallel --parallel-immediate 'http://10.0.0.2:8000/hello/[1-10]'; echo
curl -s http://10.0.0.2:8000/hello/last";

fn assert_serves(command: &[&str]) {
    let hosts = [GuestHost("web", command), GuestHost("client", &["sh", "-c", CLIENT])];
    assert_logged(&run_twice(&hosts), "hello last");
}

const FLASK: &str = "
from flask import Flask
app = Flask('app')
@app.get('/hello/<name>')
def hello(name): return 'hello ' + name
app.run('0.0.0.0', 8000)
";

#[test]
#[needs(GUESTS, CURL, FLASK)]
fn threaded_flask_serves_requests() {
    assert_serves(&["/usr/bin/python3", "-u", "-c", FLASK]);
}

const FASTAPI: &str = "
import asyncio, uvicorn
from fastapi import FastAPI
app = FastAPI()
@app.get('/hello/{name}')
async def hello(name: str):
    await asyncio.sleep(0.01)
    return 'hello ' + name
@app.get('/hello/{name}/sync')
def sync(name: str): return 'hello ' + name
uvicorn.run(app, host='0.0.0.0', port=8000)
";

#[test]
#[needs(GUESTS, CURL, FASTAPI, UVICORN)]
#[ignore = "needs FastAPI"]
fn fastapi_on_uvicorn_serves_requests() {
    assert_serves(&["/usr/bin/python3", "-u", "-c", FASTAPI]);
}

const EXPRESS: &str = "
const app = require('/usr/share/nodejs/express')();
app.get('/hello/:name', (q, a) => setTimeout(() => a.send('hello ' + q.params.name), 10));
app.listen(8000);
";

#[test]
#[needs(GUESTS, CURL, EXPRESS, NODE)]
#[ignore = "needs Express"]
fn express_serves_requests() {
    assert_serves(&["env", "NODE_PATH=/usr/share/nodejs", "node", "-e", EXPRESS]);
}

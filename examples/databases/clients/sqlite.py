"""A Squall client for SQLite. The client is the system, so the workload has no `nodes`."""

import json, os, sqlite3, sys

UPSERT = "insert into accounts values (?, ?) on conflict do update set balance = "


class Rejected(Exception):
    """The operation did not take effect, and never will."""


def perform(f, value=None, **request):
    global connection, generator
    match f:
        case "open":
            connection = sqlite3.connect(os.getenv("DATABASE", "/data/test.db"), timeout=1, isolation_level=None)
            generator = request["generate"]
            connection.executescript("pragma journal_mode = wal; pragma synchronous = full;" + os.getenv("PRAGMAS", ""))
        case "setup":
            sql("create table if not exists elements (element integer, padding blob)")
            sql("create table if not exists accounts (id integer primary key, balance integer)")
            for account, balance in (value or {}).items():
                sql(UPSERT + "excluded.balance", account, balance)
        case "add":
            sql("insert into elements values (?, zeroblob(?))", value, value * 997 % 2000)  # the padding fills pages
        case "read" if generator == "set":
            return sql("select element from elements")
        case "read" if generator == "counter":
            return sum(sql("select element from elements"))
        case "read" if generator == "bank":
            return sql("select balance from accounts order by id")
        case "transfer":
            sql("begin")
            sql(UPSERT + "balance + excluded.balance", value["from"], -value["amount"])
            sql(UPSERT + "balance + excluded.balance", value["to"], value["amount"])
            sql("commit")
        case "checkpoint":
            sql("pragma wal_checkpoint")
        case "vacuum":
            sql("vacuum")
        case _:
            raise Rejected(f"unsupported function {f}")


def sql(statement, *parameters):
    """Returns the first column of each row."""
    try:
        return [row[0] for row in connection.execute(statement, parameters)]
    except sqlite3.OperationalError as error:
        connection.rollback()
        if error.sqlite_errorname.startswith("SQLITE_BUSY"):
            raise Rejected(error)
        raise


for line in sys.stdin:
    try:
        response = {"type": "ok", "value": perform(**json.loads(line))}
    except Rejected as error:
        response = {"type": "fail", "error": str(error)}
    except Exception as error:
        response = {"type": "info", "error": repr(error)}
    print(json.dumps(response), flush=True)

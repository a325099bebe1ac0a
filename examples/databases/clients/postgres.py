"""A Squall client for PostgreSQL."""

import json, os, random, sys, time

import psycopg2

OPTIONS = "-c lock_timeout=1s -c deadlock_timeout=20ms -c idle_in_transaction_session_timeout=2s"
TIMEOUTS = {"connect_timeout": 2, "tcp_user_timeout": 1000, "keepalives_idle": 1, "keepalives_interval": 1}
ROLLED_BACK = ("40001", "40P01", "55P03")  # serialization_failure, deadlock_detected, lock_not_available
UPSERT = "insert into registers as old values (%s, %s) on conflict (key) do update set value = "
APPEND = "insert into lists as old values (%s, array[%s]) on conflict (key) do update set list = old.list || excluded.list"


class Rejected(Exception):
    """The operation did not take effect, and never will."""


def perform(f, node, key=None, value=None, **request):
    global cursor, generator
    match f:
        case "open":
            connection = psycopg2.connect(host=node, user=os.getenv("PGUSER", "postgres"), options=OPTIONS, **TIMEOUTS)
            connection.set_session(os.getenv("ISOLATION", "serializable"), autocommit=True)
            cursor, generator = connection.cursor(), request["generate"]
        case "setup":
            sql("create table if not exists elements (element bigint)")
            sql("create table if not exists registers (key bigint primary key, value bigint)")
            sql("create table if not exists lists (key bigint primary key, list bigint[])")
            for account, balance in (value or {}).items():
                sql(UPSERT + "excluded.value", account, balance)
        case "add" | "enqueue":
            sql("insert into elements values (%s)", value)
        case "read" if generator == "set":
            return sql("select array(table elements)") if sql("select to_regclass('elements')") else []
        case "read" if generator == "counter":
            return sql("select coalesce(sum(element), 0)::bigint from elements")
        case "read" if generator == "bank":
            return sql("select json_object_agg(key, value) from registers")
        case "read":
            return sql("select value from registers where key = %s", key)
        case "write":
            sql(UPSERT + "excluded.value", key, value)
        case "cas":
            if not sql("update registers set value = %s where key = %s and value = %s returning true", value[1], key, value[0]):
                raise Rejected("the value is different")
        case "dequeue":
            return sql("delete from elements where element = (select min(element) from elements) returning element")
        case "drain":
            return sql("with deleted as (delete from elements returning element) select array(table deleted)")
        case "transfer":
            sql("begin")
            sql(UPSERT + "old.value + excluded.value", value["from"], -value["amount"])
            sql(UPSERT + "old.value + excluded.value", value["to"], value["amount"])
            sql("commit")
        case "txn":
            sql("begin")
            results = [[function, key, execute(function, key, element)] for function, key, element in value]
            sql("commit")
            return results
        case "checkpoint" | "vacuum":
            sql(f)
        case _:
            raise Rejected(f"unsupported function {f}")


def execute(function, key, element):
    time.sleep(random.lognormvariate(0, 1.5) / 1000)  # lets short and long transactions overlap
    if function == "r":
        return sql("select list from lists where key = %s", key) or []
    sql(APPEND, key, element)
    return element


def sql(statement, *parameters):
    """Returns the first column of the first row, or None."""
    try:
        cursor.execute(statement, parameters)
    except psycopg2.Error as error:
        if error.pgcode not in ROLLED_BACK:
            raise
        cursor.execute("rollback")
        raise Rejected(error.diag.message_primary)
    return cursor.fetchone()[0] if cursor.description and cursor.rowcount else None


for line in sys.stdin:
    try:
        response = {"type": "ok", "value": perform(**json.loads(line))}
    except Rejected as error:
        response = {"type": "fail", "error": str(error)}
    except Exception as error:
        response = {"type": "info", "error": repr(error)}
    print(json.dumps(response), flush=True)

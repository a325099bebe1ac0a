"""A Squall client for MySQL, MariaDB and Galera Cluster."""

import json, os, sys

import pymysql

LOGIN = {"user": os.getenv("MYSQL_USER", "root"), "password": os.getenv("MYSQL_PASSWORD", "")}
ROLLED_BACK = (1020, 1213)  # ER_CHECKREAD and ER_LOCK_DEADLOCK, which is also a failed Galera certification
UPSERT = "insert into test.registers values (%s, %s) on duplicate key update value = "
APPEND = "insert into test.lists values (%s, %s) on duplicate key update list = concat(list, ',', values(list))"


class Rejected(Exception):
    """The operation did not take effect, and never will."""


def perform(f, node, key=None, value=None, **request):
    global cursor, generator
    match f:
        case "open":
            connection = pymysql.connect(host=node, autocommit=True, connect_timeout=1, read_timeout=1, **LOGIN)
            cursor, generator = connection.cursor(), request["generate"]
            sql("set session transaction isolation level " + os.getenv("ISOLATION", "serializable"))
        case "setup":
            sql("create database if not exists test")
            sql("create table if not exists test.elements (id serial primary key, element bigint)")
            sql("create table if not exists test.registers (id bigint primary key, value bigint)")
            sql("create table if not exists test.lists (id bigint primary key, list text)")
            for account, balance in (value or {}).items():
                sql(UPSERT + "values(value)", account, balance)
        case "add":
            sql("insert into test.elements (element) values (%s)", value)
        case "read" if generator == "set":
            exists = sql("select 1 from information_schema.tables where table_schema = 'test' and table_name = 'elements'")
            return sql("select element from test.elements") if exists else []
        case "read" if generator == "counter":
            return sum(sql("select element from test.elements"))
        case "read" if generator == "bank":
            return sql("select value from test.registers order by id")
        case "read":
            return next(iter(sql("select value from test.registers where id = %s", key)), None)
        case "write":
            sql(UPSERT + "values(value)", key, value)
        case "cas":
            sql("update test.registers set value = %s where id = %s and value = %s", value[1], key, value[0])
            if not cursor.rowcount:
                raise Rejected("the value is different")
        case "transfer":
            sql("begin")
            sql(UPSERT + "value + values(value)", value["from"], -value["amount"])
            sql(UPSERT + "value + values(value)", value["to"], value["amount"])
            sql("commit")
        case "txn":
            sql("begin")
            results = [[function, key, execute(function, key, element)] for function, key, element in value]
            sql("commit")
            return results
        case "optimize":
            sql("optimize table test.elements, test.registers, test.lists")
        case "flush_logs":
            sql("flush logs")
        case _:
            raise Rejected(f"unsupported function {f}")


def execute(function, key, element):
    if function == "r":
        return json.loads("[" + "".join(sql("select list from test.lists where id = %s", key)) + "]")
    sql(APPEND, key, element)
    return element


def sql(statement, *parameters):
    """Returns the first column of each row."""
    try:
        cursor.execute(statement, parameters)
    except pymysql.OperationalError as error:
        if error.args[0] not in ROLLED_BACK:
            raise
        cursor.execute("rollback")
        raise Rejected(error.args[1])
    return [row[0] for row in cursor]


for line in sys.stdin:
    try:
        response = {"type": "ok", "value": perform(**json.loads(line))}
    except Rejected as error:
        response = {"type": "fail", "error": str(error)}
    except Exception as error:
        response = {"type": "info", "error": repr(error)}
    print(json.dumps(response), flush=True)

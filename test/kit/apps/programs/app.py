"""An application on libpq (through psycopg2) or PyMySQL. ../doc.go describes its interface."""

import itertools
import os
import select
import sys
import threading
import time

driver, line, table, first, long_query = sys.argv[1:]
ids = itertools.count(int(first))
PAUSE = 0.05

if driver == "libpq":
    import psycopg2

    def connect():
        return psycopg2.connect(line)
else:
    import pymysql

    def connect():
        return eval(f"pymysql.connect({line})")  # the manual's line is a list of arguments


def report(role, text):
    os.write(1, f"{time.time_ns() // 1_000_000} {role} {' '.join(text.split())}\n".encode())


class Client:
    """Keeps one connection, and replaces it after an error."""

    def __init__(self, role):
        self.role, self.conn = role, None

    def attempt(self, action):
        try:
            self.conn = self.conn or connect()
            action()
            return True
        except Exception as error:
            report(self.role, f"error {error!r}")
            self.conn = None
            return False

    def execute(self, statement):
        with self.conn.cursor() as cursor:
            cursor.execute(statement)
        self.conn.commit()

    def insert(self):
        row = next(ids)
        self.execute(f"INSERT INTO {table} (id) VALUES ({row})")
        report(self.role, f"ack {row}")

    def write(self):
        while not self.attempt(self.insert):
            time.sleep(PAUSE)

    def query(self):
        report(self.role, "wait")
        self.execute(long_query)
        raise RuntimeError("the query ended early")

    def listen(self):
        self.execute("LISTEN jobs")
        report(self.role, "wait")
        while True:
            select.select([self.conn], [], [])
            self.conn.poll()


def repeat(role, between):
    client = Client(role)
    while True:
        client.write()
        between(client)


woken = threading.Semaphore(0)
roles = {
    "busy": lambda client: time.sleep(PAUSE),
    "idle": lambda client: woken.acquire(),
    "waiting": lambda client: client.attempt(client.query),
}
if driver == "libpq":
    roles["listening"] = lambda client: client.attempt(client.listen)
for role in roles.items():
    threading.Thread(target=repeat, args=role, daemon=True).start()
for _ in sys.stdin:
    woken.release()

"""The HTTP interface against a model that keeps every version of every key.

KVSTORE_SEED repeats a run, KVSTORE_SECONDS makes it longer.
"""

import base64
import dataclasses
import os
import random
import time
import unittest
import urllib.parse

from harness.server import Http, ServerTestCase, key_path
from http_model import Space, Span, Write, after, differences, is_json_text, status_of

SEED = int(os.environ.get("KVSTORE_SEED", "0")) or random.randrange(1, 2**31)
SECONDS = float(os.environ.get("KVSTORE_SECONDS", "12"))

RAW = "application/octet-stream"
KEYS = [
    b"", b"\x00", b"a", b"a ", b"a/b", b"a/increment", b"a+b", b"a%2Fb", b"a\xff", b"b", b"b\x00", b"b?c=d&e",
    b"ba", b"c", "\u00fc\U0001f5dd".encode(), b"\xff", b"\xff\xff", b"k" * 300,
    *(b"n%03d" % number for number in range(30)),
]  # fmt: skip
SPACES = {"default": (), "memory": (), "lsm": (), "parts": (b"a/", b"b", b"n010")}


def text_of(name, value):
    """A member of a JSON body: as text where it is some, else as base64."""
    if is_json_text(value):
        return {name: value.decode()}
    return {name + "_base64": base64.b64encode(value).decode()}


def bytes_of(shown, name):
    if shown.get(name) is not None:
        return shown[name].encode()
    return base64.b64decode(shown[name + "_base64"]) if name + "_base64" in shown else None


class HttpModel(ServerTestCase):
    def setUp(self):
        super().setUp()
        self.random = random.Random(SEED)
        self.node = self.started("--default-engine", "memory", "--default-history", "1h")
        self.connect()
        self.done = []  # the last requests
        self.spaces = {}
        for name in SPACES:
            self.make(name)

    def connect(self):
        self.client = Http(self.node.http_port)
        self.addCleanup(self.client.close)

    # ---- requests ----

    def ask(self, method, path, query=None, body=None, headers=None):
        """Returns: the answer, and when it was asked."""
        target = path + ("?" + urllib.parse.urlencode(query) if query else "")
        begin = time.monotonic()
        answer = self.client.request(method, target, body, headers)
        when = Span(begin, time.monotonic())
        self.done = [*self.done[-20:], f"{method} {target} {headers or ''} {str(body)[:200]} -> {answer.status}"]
        return answer, when

    def check(self, is_right, *words):
        if not is_right:
            steps = "\n  ".join(self.done)
            self.fail(f"KVSTORE_SEED={SEED}: {' '.join(map(str, words))}\nLast requests:\n  {steps}")

    def make(self, name):
        if name != "default":
            split_at = [{"key_base64": base64.b64encode(key).decode()} for key in SPACES[name]]
            engine = "lsm" if name == "lsm" else "memory"
            body = {"name": name, "engine": engine, "history": "1h", "split_at": split_at}
            self.check(self.ask("POST", "/v1/keyspaces", body=body)[0].status == 201, "made no keyspace", name)
        self.spaces[name] = Space(name, list(SPACES[name]))

    # ---- choices ----

    def space(self):
        return self.random.choice(list(self.spaces.values()))

    def key(self):
        return self.random.choice(KEYS)

    def value(self):
        kind = self.random.randrange(8)
        if kind < 4:
            return str(self.random.choice((0, 1, -7, 2**63 - 1, self.random.randrange(1000)))).encode()
        if kind < 7:
            return self.random.choice((b"", b" 1", b"1.5", b"text", "\u20ac \"\\\n\x01".encode(), b"\xff\x00"))
        return self.random.randbytes(self.random.randrange(50_000))

    def ttl(self):
        return self.random.choice((None, None, None, None, 1, 2, 1000))

    def tag(self, space, key):
        """One that this key, or another, has or had."""
        owner = key if self.random.random() < 0.8 else self.key()
        records = [change.record for change in space.part(owner).changes.get(owner, []) if change.record]
        if not records:
            return '"1"'
        record = records[-1] if self.random.random() < 0.7 else self.random.choice(records)
        return self.random.choice((record.etag, record.etag, record.etag, f'"{record.mod_revision}"', "*"))

    def condition(self, space, key):
        kind = self.random.randrange(8)
        if kind == 0:
            return {"match": self.tag(space, key)}
        if kind == 1:
            return {"is_absent": True}
        if kind == 2:
            record = space.part(key).newest(key)
            return {"expected": record.value if record and self.random.random() < 0.7 else self.value()}
        return {}

    # ---- writes of one key ----

    def write(self):
        space, key = self.space(), self.key()
        wanted = self.condition(space, key)
        kind = self.random.randrange(10)
        if kind < 6:
            self.put(space, Write(key, value=self.value(), ttl=self.ttl(), **wanted))
        elif kind < 8:
            self.delete(space, Write(key, **wanted))
        else:
            step = self.random.choice((1, -1, 5, 2**62, -(2**63)))
            self.increment(space, Write(key, step=step, ttl=self.ttl(), **wanted))

    def put(self, space, write):
        wants_previous = self.random.random() < 0.3
        query = {"keyspace": space.name, **({"prev": "true"} if wants_previous else {})}
        if write.expected is None and self.random.random() < 0.4:
            query.update({"ttl_seconds": write.ttl} if write.ttl else {})
            headers = {"Content-Type": RAW, **self.headers_of(write)}
            body = write.value
        else:
            headers, body = self.conditions_of(write)
            body.update(text_of("value", write.value))
            body.update({"ttl_seconds": write.ttl} if write.ttl else {})
        answer, when = self.ask("PUT", key_path(write.key), query, body, headers)
        self.note(space, write, answer, when, wants_previous)

    def delete(self, space, write):
        wants_previous = self.random.random() < 0.3
        query = {"keyspace": space.name, **({"prev": "true"} if wants_previous else {})}
        headers, body = self.conditions_of(write)
        answer, when = self.ask("DELETE", key_path(write.key), query, body or None, headers)
        self.note(space, write, answer, when, wants_previous)

    def increment(self, space, write):
        headers, body = self.conditions_of(write)
        body.update({"by": write.step}, **({"ttl_seconds": write.ttl} if write.ttl else {}))
        path = key_path(write.key) + "/increment"
        answer, when = self.ask("POST", path, {"keyspace": space.name}, body, headers)
        self.note(space, write, answer, when, wants_previous=False)

    @staticmethod
    def headers_of(write):
        if write.match:
            return {"If-Match": write.match}
        return {"If-None-Match": "*"} if write.is_absent else {}

    def conditions_of(self, write):
        """Headers and a body, one of which has the condition."""
        if write.expected is not None:
            return {}, text_of("expected", write.expected)
        if write.is_absent and self.random.random() < 0.5:
            return {}, {"expected": None}
        return self.headers_of(write), {}

    def note(self, space, write, answer, when, wants_previous):
        """Finds what was there before by the answer, and keeps what is there now."""
        part = space.part(write.key)
        possible = part.possible(write.key, when)
        body = answer.json()
        right = [before for before in possible if self.explains(write, before, answer, body, wants_previous)]
        self.check(right, space.name, write, "got", answer.status, str(body)[:500], "with", possible)
        before = right[0]
        if answer.status not in (200, 201):
            return
        part.see(body["revision"], when)
        if write.value is not None or write.step is not None or before:
            record = after(write, before, body, answer.headers.get("etag", ""), when)
            part.set(write.key, body["revision"], record)

    @staticmethod
    def explains(write, before, answer, body, wants_previous):
        if answer.status != status_of(write, before):
            return False
        if answer.status == 412:
            is_same = body["current_mod_revision"] == (before.mod_revision if before else 0)
            return is_same and bytes_of(body, "current_value") == (before.value if before else None)
        if answer.status == 409:
            return True
        if wants_previous and bytes_of(body, "old_value") != (before.value if before else None):
            return False
        if write.value is None and write.step is None:
            return body["deleted"] == (1 if before else 0)
        if write.step is not None and body["value"] != (int(before.value) if before else 0) + write.step:
            return False
        return body["created"] == (before is None)

    # ---- reads of one key ----

    def read(self):
        space, key = self.space(), self.key()
        part = space.part(key)
        query = {"keyspace": space.name} if space.name != "default" or self.random.random() < 0.5 else {}
        # Of several shards each has revisions of its own, which batches do not tell.
        is_past = len(space.parts) == 1 and part.revision > 0 and self.random.random() < 0.4
        if is_past:
            query["revision"] = self.random.randint(1, part.revision)
        method = self.random.choice(("GET", "GET", "GET", "HEAD"))
        headers = {"Accept": RAW} if self.random.random() < 0.3 else {}
        known = self.tag(space, key) if self.random.random() < 0.3 else None
        headers.update({"If-None-Match": known} if known else {})
        answer, when = self.ask(method, key_path(key), query, headers=headers)
        possible = part.possible_at(key, query["revision"]) if is_past else part.possible(key, when)
        wrong = [self.differs(key, record, method, known, answer, None if is_past else when) for record in possible]
        self.check("" in wrong, space.name, key, "as of", query.get("revision"), *wrong, answer.data[:500])

    def differs(self, key, record, method, known, answer, when):
        """In what the answer is not that of the record; empty: in nothing."""
        if record is None:
            return "" if answer.status == 404 else f"is there ({answer.status})"
        tag = (known or "").removeprefix("W/")
        status = 304 if tag in ("*", record.etag, f'"{record.mod_revision}"') else 200
        if answer.status != status:
            return f"{answer.status} instead of {status}"
        if answer.headers["etag"] != record.etag:
            return f"tag {answer.headers['etag']}, not {record.etag}"
        if status == 304 or method == "HEAD":
            return f"has a body: {answer.data}" if answer.data else ""
        if answer.type == RAW:
            return "" if answer.data == record.value else "another value"
        shown = answer.json()
        if bytes_of(shown, "key") != key or bytes_of(shown, "value") != record.value:
            return "another key or value"
        return ", ".join(differences(shown, record, when))

    # ---- ranges ----

    def scan(self):
        space = self.space()
        query, low, high = self.bounds()
        query["keyspace"] = space.name
        is_past = len(space.parts) == 1 and space.parts[0].revision > 0 and self.random.random() < 0.3
        if is_past:
            query["revision"] = self.random.randint(1, space.parts[0].revision)
        is_reverse = self.random.random() < 0.4
        query.update({"reverse": "true"} if is_reverse else {})
        if self.random.random() < 0.2:
            rows, spans = self.count(query)
        else:
            rows, spans = self.pages(query)
        when = Span(spans[0].begin, spans[-1].end)
        keys = [key for key in space.keys() if low <= key and (high is None or key < high)]
        if is_reverse:
            keys.reverse()
        possible = {
            key: space.part(key).possible_at(key, query["revision"]) if is_past else space.part(key).possible(key, when)
            for key in keys
        }
        sure = [key for key in keys if None not in possible[key]]
        may_be = [key for key in keys if possible[key] != [None]]
        if isinstance(rows, int):
            self.check(len(sure) <= rows <= len(may_be), query, "counted", rows, "not", len(sure), len(may_be))
            return
        shown = [bytes_of(row, "key") for row in rows]
        right = [key for key in may_be if key in sure or key in shown]
        self.check(shown == right, query, "showed", shown, "not", right)
        for key, row in zip(shown, rows, strict=True):
            record = possible[key][0]
            is_right = query.get("keys_only") or bytes_of(row, "value") == record.value
            wrong = list(differences(row, record, None if is_past else when))
            self.check(is_right and not wrong, query, key, *wrong, str(row)[:300])

    def bounds(self):
        """A query's bounds, and what they come to."""
        query, low, high = {}, b"", None
        if self.random.random() < 0.4:
            prefix = self.random.choice((b"", b"a", b"n0", b"n", b"\xff", b"b", b"x"))
            query["prefix"] = prefix
            low = prefix
            end = prefix.rstrip(b"\xff")
            high = end[:-1] + bytes([end[-1] + 1]) if end else None
        if self.random.random() < 0.3:
            query["from"] = self.random.choice((b"", self.key()))
            low = max(low, query["from"])
        if self.random.random() < 0.3:
            query["to"] = self.random.choice((b"", self.key()))
            if query["to"]:
                high = query["to"] if high is None else min(high, query["to"])
        return query, low, high

    def count(self, query):
        answer, when = self.ask("GET", "/v1/keys", {**query, "count_only": "true"})
        self.check(answer.status == 200 and not answer.json()["keys"], query, answer.data[:300])
        return answer.json()["count"], [when]

    def pages(self, query):
        """Every row of every page, and when each was asked."""
        limit = self.random.choice((1, 2, 7, 1000))
        if self.random.random() < 0.3:
            query["keys_only"] = "true"
        rows, spans, cursor = [], [], {}
        while True:
            answer, when = self.ask("GET", "/v1/keys", {**query, "limit": limit, **cursor})
            self.check(answer.status == 200, query, answer.data[:300])
            page = answer.json()
            rows += page["keys"]
            spans.append(when)
            self.check(page["count"] == len(page["keys"]) <= limit, query, "count", page["count"])
            self.check(page["has_more"] == ("cursor" in page), query, "has a cursor and no more, or the reverse")
            if not page["has_more"]:
                return rows, spans
            self.check(len(page["keys"]) == limit, query, "a short page though there is more")
            cursor = {"cursor": page["cursor"]}

    # ---- batches ----

    def batch_get(self):
        space = self.space()
        keys = [self.key() for _ in range(self.random.randrange(12))]
        answer, when = self.ask(
            "POST", "/v1/batch/get", {"keyspace": space.name}, {"keys": [text_of("key", key) for key in keys]}
        )
        self.check(answer.status == 200, answer.data[:300])
        for key, shown in zip(keys, answer.json()["results"], strict=True):
            right = []
            for record in space.part(key).possible(key, when):
                if record is None or not shown["found"]:
                    right.append((record is None) == (not shown["found"]))
                else:
                    wrong = list(differences(shown, record, when))
                    right.append(bytes_of(shown, "value") == record.value and not wrong)
            self.check(any(right) and bytes_of(shown, "key") == key, space.name, key, str(shown)[:300])

    def batch_write(self):
        space = self.space()
        is_delete = self.random.random() < 0.4
        writes = []
        for _ in range(self.random.randrange(1, 8)):
            key = self.key()
            wanted = {} if is_delete else self.condition(space, key)
            wanted.pop("match", None)
            ttl = self.random.choice((None, 1000))
            writes.append(Write(key, **({} if is_delete else {"value": self.value(), "ttl": ttl}), **wanted))
        # Answers do not tell what was there before, so nothing may be about to end.
        soon = Span(time.monotonic(), time.monotonic() + 60)
        writes = [write for write in writes if len(space.part(write.key).possible(write.key, soon)) == 1]
        if is_delete:
            path, body = "/v1/batch/delete", {"keys": [text_of("key", write.key) for write in writes]}
        else:
            path, body = "/v1/batch/put", {"items": [self.item(write) for write in writes]}
        answer, when = self.ask("POST", path, {"keyspace": space.name}, body)
        self.check(answer.status == 200, answer.data[:300])
        revision = answer.json().get("revision")
        # Items are done in their order, each on what those before it left.
        state = {}
        for write, shown in zip(writes, answer.json()["results"], strict=True):
            before = state.get(write.key, space.part(write.key).possible(write.key, soon)[0])
            is_done = status_of(write, before) < 400
            self.check(shown["ok"] == is_done, space.name, write, "got", shown, "with", before)
            if write.value is None:
                self.check(shown["deleted"] == (1 if before else 0), space.name, write, "got", shown)
            if is_done and (write.value is not None or before):
                state[write.key] = after(write, before, {"revision": revision or 0}, "", when)
        for key, record in state.items():
            self.learn(space, key, record, revision, when)

    @staticmethod
    def item(write):
        item = {**text_of("key", write.key), **text_of("value", write.value)}
        item.update({"ttl_seconds": write.ttl} if write.ttl else {})
        item.update({"expected": None} if write.is_absent else {})
        item.update(text_of("expected", write.expected) if write.expected is not None else {})
        return item

    def learn(self, space, key, record, revision, when):
        """Keeps what a batch left of a key. It told no tags and, of several shards, no revision."""
        part = space.part(key)
        if record is not None:
            answer, _ = self.ask("GET", key_path(key), {"keyspace": space.name})
            self.check(answer.status == 200, space.name, key, "is not there after a batch")
            shown = answer.json()
            self.check(revision in (None, shown["mod_revision"]), space.name, key, "is not of the batch", revision)
            revision = shown["mod_revision"]
            record = dataclasses.replace(
                record, create_revision=record.create_revision or revision, mod_revision=revision,
                stamp=shown["version"], etag=answer.headers["etag"],
            )  # fmt: skip
            wrong = list(differences(shown, record, None))
            self.check(bytes_of(shown, "value") == record.value and not wrong, space.name, key, *wrong)
        revision = revision or part.revision
        if revision > part.revision:
            part.see(revision, when)
        part.set(key, revision, record)

    # ---- the whole ----

    def make_anew(self):
        name = self.random.choice(("memory", "lsm", "parts"))
        self.check(self.ask("DELETE", "/v1/keyspaces/" + name)[0].status == 204, "dropped no keyspace", name)
        old = self.spaces[name]
        self.make(name)
        # Tags of the old one mean nothing in the new one, whose revisions begin anew.
        for key in KEYS:
            for change in old.part(key).changes.get(key, [])[-1:]:
                if change.record:
                    self.put(self.spaces[name], Write(key, value=b"new", match=change.record.etag))

    def restart(self):
        self.client.close()
        if self.random.random() < 0.5:
            self.node.restart_after_kill()
        else:
            self.assertEqual(self.node.terminate(), 0, self.node.log())
            self.node.start()
        self.connect()

    def test_answers_are_those_of_the_model(self):
        steps = {
            self.write: 50, self.read: 25, self.scan: 12, self.batch_get: 4, self.batch_write: 8,
            self.make_anew: 0.1, self.restart: 0.03,
        }  # fmt: skip
        end = time.monotonic() + SECONDS
        count = 0
        while time.monotonic() < end or count <= 50:
            self.random.choices(list(steps), list(steps.values()))[0]()
            count += 1


if __name__ == "__main__":
    unittest.main()

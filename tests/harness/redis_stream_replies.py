"""How redis_differential.py compares the replies of XPENDING and XINFO with those of Redis 7.0."""

from harness.redis_peer import Reply

TIMES = {b"idle", b"inactive", b"seen-time", b"active-time"}
# The storage differs, and the lag follows the corrected rules of Redis 8.
UNCOMPARED = TIMES | {b"radix-tree-keys", b"radix-tree-nodes", b"entries-read", b"lag"}


def without_times(reply: Reply) -> Reply:
    """The reply without the time in each pending entry, which is the number before the last."""
    kind, value = reply
    if not isinstance(value, list):
        return reply
    if len(value) in (3, 4) and [one[0] for one in value[-2:]] == [":", ":"]:
        return kind, [*value[:-2], value[-1]]
    return kind, [without_times(element) for element in value]


def stream_facts(reply: Reply) -> Reply | None:
    """What Redis 7.0 and 7.2 both show in XINFO. Only 7.2 creates a consumer that has got no entry."""
    kind, value = reply
    if not isinstance(value, list):
        return reply
    if value[:1] not in ([("$", b"name")], [("$", b"length")]):
        return kind, [facts for facts in map(stream_facts, value) if facts is not None]
    facts = {name[1]: one for name, one in zip(value[::2], value[1::2], strict=True)}
    if facts.keys() & TIMES and facts[b"pending"][1] in (0, []):
        return None
    if b"consumers" in facts and facts[b"consumers"][0] == ":":
        del facts[b"consumers"]
    return kind, [
        (name, stream_facts(one) if name in (b"groups", b"consumers") else without_times(one))
        for name, one in facts.items()
        if name not in UNCOMPARED
    ]


def same_pending_entries(theirs: Reply, ours: Reply) -> bool:
    return without_times(theirs) == without_times(ours)


def same_stream_facts(theirs: Reply, ours: Reply) -> bool:
    return stream_facts(theirs) == stream_facts(ours)

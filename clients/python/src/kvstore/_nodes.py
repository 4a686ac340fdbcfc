"""Which node gets a call, and over which connection."""

import math
import random
import threading
from collections.abc import Callable, Container
from dataclasses import dataclass, field
from time import monotonic

from ._errors import ClosedError
from ._link import Link
from ._routes import REFRESH_SECONDS, Access, Route, RouteTable
from ._runtime import Runtime
from ._settings import Address, Settings

NODES_IN_USE = 3
STREAMS_MAX = 900
# gRPC does not reveal a peer's stream limit, and queues what exceeds it. That is harmless for short calls, but a stream
# may stay open for ever. Proxies allow as few as 100, so long-lived streams leave part of those to the short calls.
LONG_STREAMS_MAX = 64
FAILURES_BEFORE_PAUSE = 2
PAUSE_SECONDS_MAX = 10
CONNECT_SECONDS = 3
IDLE_SECONDS = 240
CLOSED = "the client is closed; make a new one"
# Not the module's own generator, whose sequence the application may rely on.
CHANCE = random.Random()


@dataclass(eq=False, slots=True)
class Node:
    address: Address
    name: Address
    zone: str = ""
    rank: float = field(default_factory=CHANCE.random)
    links: tuple[Link, ...] = ()
    failures: int = 0
    pause: float = 0
    paused_until: float = 0
    id: str = ""  # as its last hint said; empty: unknown
    probe_at: float = 0  # when a call may next go here only to learn the ID
    connect_at: float = 0  # when routing may next connect to it

    def identify(self, node_id: str) -> None:
        self.id, self.probe_at = node_id, monotonic() + REFRESH_SECONDS

    def load(self) -> int:
        links = self.links
        return len(links[0].users) if links else 0


def less_loaded(nodes: list[Node]) -> Node:
    """Of two neighbours, drawn at random."""
    index = int(CHANCE.random() * len(nodes))
    first, second = nodes[index], nodes[index - 1]
    return first if first.load() <= second.load() else second


class Nodes:
    """Lists are replaced and never changed, so that a call to a healthy node takes no lock."""

    def __init__(
        self, runtime: Runtime, settings: Settings, on_first_link: Callable[[], None], connect: Callable[[Node], None]
    ) -> None:
        """`connect` works in the background."""
        is_balanced = not settings.discover and len(settings.addresses) == 1
        self.given = [Node(each, each) for each in settings.addresses * (NODES_IN_USE if is_balanced else 1)]
        self.found: list[Node] = []
        self.has_failed = False
        self.routes = RouteTable()
        self._runtime = runtime
        self._settings = settings
        self._on_first_link = on_first_link
        self._connect = connect
        self._lock = threading.Lock()
        self._links: set[Link] = set()
        self._in_use = self._preferred = self.given
        self._review_at = 0.0
        self._is_closed = False

    def pick(self, now: float, tried: Container[Node] | None, route: Route | None) -> Node:
        """May set `route.asks`."""
        if tried:
            return min(self.given + self.found, key=lambda n: (n in tried, n.paused_until > now, CHANCE.random()))
        if now >= self._review_at and (on_trial := self._review(now)):
            return on_trial
        nodes = (route and self._routed(now, route)) or self._in_use
        return nodes[0] if len(nodes) == 1 else less_loaded(nodes)

    def ready(self, now: float, route: Route | None) -> tuple[Node, Link] | None:
        """Picks a node. Returns: None unless its connection has answered lately and has room."""
        if now >= self._review_at:
            return None
        nodes = (route and self._routed(now, route)) or self._in_use
        node = nodes[0] if len(nodes) == 1 else less_loaded(nodes)
        for link in node.links:
            if now < link.trusted_until and len(link.users) < STREAMS_MAX:
                return node, link
        return None

    def destination(self, key: bytes, access: Access) -> str:
        """That of the route table, or "" if calls cannot be routed there."""
        node_id = self.routes.destination(key, access)
        return node_id if node_id and self._find(node_id) else ""

    def asking(self, node: Node, link: Link, route: Route) -> Link:
        """Returns: the link for an attempt that asks for a hint."""

        def learn(text: str) -> None:
            if (node_id := self.routes.learn(monotonic(), text)) or route.nodes:
                node.identify(node_id)

        return link.asking_for_hint(learn)

    def _find(self, node_id: str) -> Node | None:
        for node in self._preferred:
            if node.id == node_id:
                return node
        return None

    def _routed(self, now: float, route: Route) -> list[Node]:
        """Returns: the route's nodes only if all of them are connected, so that a few do not get the load of all."""
        nodes = []
        for node_id in route.nodes:
            if not (node := self._find(node_id)):
                return self._probe(now, route)
            if not self._ensure_connected(now, node):
                return []
            nodes.append(node)
        return nodes

    def _probe(self, now: float, route: Route) -> list[Node]:
        """Returns: the connected node whose ID was checked longest ago, if one is due. Connects to the others."""
        due = [node for node in self._preferred if now >= node.probe_at and self._ensure_connected(now, node)]
        if not due:
            return []
        oldest = min(due, key=lambda node: node.probe_at)
        oldest.probe_at, route.asks = now + REFRESH_SECONDS, True
        return [oldest]

    def _ensure_connected(self, now: float, node: Node) -> bool:
        """Returns: False if a call would have to wait for the connection."""
        for link in node.links:
            if now < link.trusted_until:
                return True
        if now >= node.connect_at:
            node.connect_at = math.inf
            self._connect(node)
        return False

    def _review(self, now: float) -> Node | None:
        """Returns: a node whose pause is over. It gets this one call, and more only if that succeeds."""
        with self._lock:
            nodes = sorted(self.given + self.found, key=lambda node: node.rank)
            if on_trial := next((node for node in nodes if 0 < node.paused_until <= now), None):
                on_trial.pause = min(2 * on_trial.pause, PAUSE_SECONDS_MAX)
                on_trial.paused_until = now + on_trial.pause
            healthy = [node for node in nodes if not node.paused_until]
            near = [node for node in healthy if node.zone == self._settings.zone]
            self._preferred = near or healthy
            self._in_use = self._preferred[:NODES_IN_USE] or nodes
            self._review_at = min(node.paused_until or math.inf for node in nodes)
            return on_trial

    def link(self, node: Node, is_long_lived: bool = False) -> Link:
        for link in (seen := node.links):
            if len(link.users) < (LONG_STREAMS_MAX if is_long_lived else STREAMS_MAX):
                return link
        with self._lock:
            if self._is_closed:
                raise ClosedError(CLOSED)
            if node.links is seen or not node.links:
                link = Link(self._runtime, self._settings, node.address, node.name)
                node.links += (link,)
                self._links.add(link)
                if len(self._links) == 1:
                    self._on_first_link()
            return node.links[-1]

    def answered(self, node: Node) -> None:
        with self._lock:
            node.failures = 0
            node.paused_until = self._review_at = 0

    def failed(self, node: Node) -> None:
        with self._lock:
            self.has_failed = True
            node.failures += 1
            node.identify("")
            if node.failures == FAILURES_BEFORE_PAUSE:
                node.pause = 1
                node.paused_until = monotonic() + node.pause
                self._review_at = 0

    def replace_if_stuck(self, node: Node, link: Link) -> None:
        """A new channel resolves its name anew, and does not wait for a peer that never speaks."""
        if monotonic() > link.made_at + CONNECT_SECONDS:
            with self._lock:
                node.links = tuple(each for each in node.links if each is not link)

    def set_found(self, found: list[Node]) -> None:
        with self._lock:
            self.found = found
            self._review_at = 0

    async def sweep(self, now: float) -> bool:
        """Closes idle and replaced connections once their calls have ended. Returns: whether any is left."""

        def stays(link: Link) -> bool:
            is_idle = not link.users and now > link.used_at + IDLE_SECONDS
            return not is_idle and (self._settings.discover or now < link.renew_at)

        with self._lock:
            nodes = self.given + self.found
            # Those that are taken from a node now wait for the next sweep: a call may just have picked them.
            ended = {link for link in self._links if not link.users}.difference(*(node.links for node in nodes))
            for node in nodes:
                node.links = tuple(filter(stays, node.links))
            self._links -= ended
            is_any_left = bool(self._links)
        for link in ended:
            await link.channel.close()
        return is_any_left

    async def close(self) -> None:
        with self._lock:
            self._is_closed = True
            links, self._links = self._links, set()
            for node in self.given + self.found:
                node.links = ()
        for link in links:
            await link.channel.close()

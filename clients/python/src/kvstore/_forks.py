"""Lets a blocking client go on in a forked process."""

import os
import threading
import weakref

from ._core import Core
from ._leases import Keeper
from ._nodes import CHANCE

_cores: weakref.WeakSet[Core] = weakref.WeakSet()
_keepers: weakref.WeakSet[Keeper] = weakref.WeakSet()
_lock = threading.Lock()
_paused: list[Core] = []
# Never closed or freed, since their sockets are the parent's too.
_inherited: list[object] = []


def follow(core: Core, keeper: Keeper) -> None:
    with _lock:
        _cores.add(core)
        _keepers.add(keeper)


def _pause() -> None:
    _lock.acquire()
    for core in _cores:
        core.upkeep.busy.acquire()
        _paused.append(core)


def _resume() -> None:
    while _paused:
        _paused.pop().upkeep.busy.release()
    _lock.release()


def _begin_anew() -> None:
    _resume()
    CHANCE.seed()
    for core in _cores:
        _inherited.append(core.nodes)
        core.reset()
    for keeper in _keepers:
        keeper.reset()


if hasattr(os, "register_at_fork"):
    os.register_at_fork(before=_pause, after_in_parent=_resume, after_in_child=_begin_anew)

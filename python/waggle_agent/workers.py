"""Runs blocking calls on threads of their own, so that an outage fills no executor and delays no exit."""

import asyncio
import collections
import concurrent.futures
import contextvars
import os
import threading
from collections.abc import Callable
from typing import Any, TypeVar

from .errors import UnavailableError

THREADS_MAX = 64
DEADLINE_SECONDS = 3.0

T = TypeVar("T")

_abandoned: contextvars.ContextVar[threading.Event] = contextvars.ContextVar("abandoned")


def pause(seconds: float) -> bool:
    """Sleeps before a retry. Returns False as soon as the caller has given up."""
    return not _abandoned.get(threading.Event()).wait(seconds)


class Workers:
    """Threads end when they are idle. A call that is given up stops retrying, unless it has started and has `finish`."""

    def __init__(self) -> None:
        self._reset()

    def run(self, call: Callable[[], T], timeout: float | None, *, finish: bool = False) -> T:
        future, abandon = self._submit(call, finish)
        try:
            return future.result(timeout)
        except TimeoutError:
            raise _late(timeout) from None
        finally:
            abandon()

    async def arun(self, call: Callable[[], T], timeout: float | None = None, *, finish: bool = False) -> T:
        future, abandon = self._submit(call, finish)
        try:
            async with asyncio.timeout(timeout):
                return await asyncio.wrap_future(future)
        except TimeoutError:
            raise _late(timeout) from None
        finally:
            abandon()

    def __reduce__(self) -> tuple[type["Workers"], tuple[()]]:
        """A copied or pickled client gets its own threads."""
        return Workers, ()

    def _reset(self) -> None:
        self._lock, self._threads = threading.Lock(), 0
        self._waiting = collections.OrderedDict[concurrent.futures.Future[Any], Callable[[], Any]]()
        self._process = os.getpid()

    def _submit(self, call: Callable[[], T], finish: bool) -> tuple[concurrent.futures.Future[T], Callable[[], None]]:
        if self._process != os.getpid():  # Threads do not survive a fork.
            self._reset()
        future, abandoned, context = concurrent.futures.Future[T](), threading.Event(), contextvars.copy_context()
        context.run(_abandoned.set, abandoned)
        with self._lock:
            if self._threads < THREADS_MAX:
                threading.Thread(target=self._work, name="waggle-agent", daemon=True).start()
                self._threads += 1
            self._waiting[future] = lambda: context.run(call)

        def abandon() -> None:
            with self._lock:
                self._waiting.pop(future, None)
            if not finish:
                abandoned.set()

        return future, abandon

    def _work(self) -> None:
        while True:
            with self._lock:
                if not self._waiting:
                    self._threads -= 1
                    return
                future, call = self._waiting.popitem(last=False)
            if future.set_running_or_notify_cancel():
                try:
                    future.set_result(call())
                except Exception as error:  # noqa: BLE001 - the future raises it in the caller
                    future.set_exception(error)


def _late(timeout: float | None) -> UnavailableError:
    return UnavailableError(f"the gateway did not answer within {timeout} s", "deadline_exceeded", retryable=True)

"""Sends turns in order from a thread, which outlives any event loop."""

import collections
import logging
import multiprocessing.util
import threading
from typing import Any

from .errors import WaggleError
from .gateway import HANDOFF, RETRY_SECONDS_MAX, RETRY_SECONDS_MIN, Gateway

log = logging.getLogger("waggle_agent")


class Delivery:
    def __init__(self, gateway: Gateway, capacity: int, timeout: float) -> None:
        self._gateway, self._capacity, self._timeout = gateway, capacity, timeout
        # The first is being sent. A thread runs as long as there is one.
        self._turns: collections.deque[dict[str, Any]] = collections.deque()
        self._changed = threading.Condition()
        self._closed = False
        self.dropped = 0

    def put(self, turn: dict[str, Any]) -> bool:
        with self._changed:
            if self._closed:
                raise RuntimeError("this Memory is closed")
            if len(self._turns) >= self._capacity:
                self._drop(1, "the queue is full")
                return False
            if not self._turns:
                # Unlike atexit, this also runs at the end of a worker process.
                at_exit = multiprocessing.util.Finalize(None, self.close, exitpriority=0)
                threading.Thread(target=self._run, args=[at_exit], name="waggle-agent", daemon=True).start()
            self._turns.append(turn)
            return True

    def wait(self, timeout: float) -> bool:
        """Whether the queue became empty in time."""
        with self._changed:
            return self._changed.wait_for(lambda: not self._turns, timeout)

    def close(self) -> None:
        self.wait(self._timeout)
        with self._changed:
            self._closed = True
            if self._turns:
                self._drop(len(self._turns), "closed before the gateway confirmed them")
                self._turns.clear()
                self._changed.notify_all()

    def _run(self, at_exit: "multiprocessing.util.Finalize[None]") -> None:
        while True:
            with self._changed:
                if not self._turns:
                    return
                turn = self._turns[0]
            failure = self._send(turn)
            with self._changed:
                if self._closed:
                    return
                if failure:
                    self._drop(1, failure)
                self._turns.popleft()
                if not self._turns:
                    at_exit.cancel()
                    self._changed.notify_all()
                    return

    def _send(self, turn: dict[str, Any]) -> str | None:
        """Returns why the turn was rejected. Retries are safe because every message has an ID."""
        delay = RETRY_SECONDS_MIN
        while not self._closed:
            try:
                self._gateway.post(HANDOFF, turn)
            except WaggleError as error:
                if not error.retryable:
                    return str(error)
                log.info("retrying a turn: %s", error)
                with self._changed:
                    self._changed.wait_for(lambda: self._closed, min(max(delay, error.retry_after), RETRY_SECONDS_MAX))
                delay = min(delay * 2, RETRY_SECONDS_MAX)
            except Exception as error:
                log.exception("sending a turn failed")
                return repr(error)
            else:
                break
        return None

    def _drop(self, count: int, reason: str) -> None:
        self.dropped += count
        log.warning("dropped %d turn(s): %s", count, reason)

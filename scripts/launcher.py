"""Starts and ends the servers of this repository's scripts. Import `dev` or `process`, or run it as a program:

usage: scripts/with-dev.sh BINARY [waggle dev options...] -- COMMAND...

Starts `waggle dev` on a free loopback port, runs COMMAND with WAGGLE_MCP_URL, WAGGLE_MCP_KEY, WAGGLE_ADMIN_URL,
WAGGLE_OPERATOR_KEY_FILE and WAGGLE_PID set, and stops the server with SIGTERM. Exits with the command's code, or with 1 if
the server is not ready within WAGGLE_READY_SECONDS (60), dies early, or does not exit with 0.
The server's data and context are temporary, unless WAGGLE_DATA and WAGGLE_CONFIG_HOME name directories for them.
"""

import json
import os
import queue
import signal
import subprocess
import sys
import tempfile
import threading
from collections.abc import Iterator, Mapping, Sequence
from contextlib import ExitStack, contextmanager, suppress
from dataclasses import dataclass, field
from pathlib import Path
from typing import IO, Any

STOP_SECONDS = 30
LOG_LINES = 40


class ServerError(RuntimeError):
    """A server did not start or stop properly. The message ends with the last lines of its log."""


@dataclass
class Process:
    name: str
    popen: subprocess.Popen[bytes]
    log: Path | None = None
    is_group: bool = False
    # The fields of its ready line.
    ready: dict[str, Any] = field(default_factory=dict)

    @property
    def pid(self) -> int:
        return self.popen.pid

    def is_running(self) -> bool:
        return self.popen.poll() is None

    def stop(self, seconds: float = STOP_SECONDS) -> None:
        """Sends SIGTERM, and fails unless the process then exits with 0 in time."""
        if not self.is_running():
            raise self.failure(f"died with {self.popen.returncode} while it was in use")
        if not self.end(seconds):
            raise self.failure(f"did not end within {seconds:g} s of SIGTERM")
        if self.popen.returncode != 0:
            raise self.failure(f"ended with {self.popen.returncode} after SIGTERM, not 0")

    def kill(self) -> None:
        self._send(signal.SIGKILL)
        self.popen.wait()

    def end(self, seconds: float) -> bool:
        """Sends SIGTERM, and SIGKILL after that time. Returns whether SIGTERM was enough."""
        try:
            if seconds:
                self._send(signal.SIGTERM)
                with suppress(subprocess.TimeoutExpired):
                    self.popen.wait(seconds)
            return self.popen.returncode is not None
        finally:
            self.kill()

    def log_tail(self) -> str:
        if not self.log:
            return "--- the server's log is above"
        lines = self.log.read_text(errors="replace").splitlines()[-LOG_LINES:]
        return "\n".join(["--- the last lines of the server's log", *lines])

    def failure(self, cause: str) -> ServerError:
        return ServerError(f"{self.name} {cause}\n{self.log_tail()}")

    def _send(self, number: int) -> None:
        # The ID of a reaped process may belong to another one by now.
        if self.popen.returncode is None:
            (os.killpg if self.is_group else os.kill)(self.pid, number)


@dataclass(kw_only=True)
class Dev(Process):
    data: Path

    def __post_init__(self) -> None:
        self.mcp_url: str = self.ready["mcp_url"]
        self.url = self.mcp_url.removesuffix("/mcp")
        self.admin_url: str = self.ready["admin_url"]
        self.api_key: str = self.ready["api_key"]
        # Only a cluster's ready line names the file.
        self.operator_key_file = Path(self.ready.get("operator_key_file", self.data / "secrets/operator-key"))


def _read_ready_line(server: Process, seconds: float) -> dict[str, Any]:
    """Returns the first JSON object on stdout. The rest is discarded, so that a full pipe never blocks the server."""
    found: queue.SimpleQueue[dict[str, Any] | None] = queue.SimpleQueue()

    def drain(output: IO[bytes]) -> None:
        with output:
            for line in output:
                with suppress(ValueError):
                    if isinstance(fields := json.loads(line), dict):
                        found.put(fields)
                        break
            else:
                found.put(None)
            for _ in output:
                pass

    threading.Thread(target=drain, args=[server.popen.stdout], daemon=True).start()
    try:
        ready = found.get(timeout=seconds)
    except queue.Empty:
        raise server.failure(f"was not ready within {seconds:g} s") from None
    if ready is None:
        # Its stdout can close before its last error is logged.
        with suppress(subprocess.TimeoutExpired):
            server.popen.wait(STOP_SECONDS)
        raise server.failure(f"ended with {server.popen.returncode} before it was ready")
    return ready


@contextmanager
def process(
    command: Sequence[str | Path],
    log: Path | None,
    *,
    env: Mapping[str, str] | None = None,
    cwd: Path | None = None,
    ready_seconds: float | None = None,
    grace_seconds: float = STOP_SECONDS,
    group: bool = False,
) -> Iterator[Process]:
    """Runs a long-lived program. On exit it gets SIGTERM, then SIGKILL after `grace_seconds` (at once with 0), and is reaped.

    Its output is appended to `log`, or is inherited with None. Its stdin stays open, as `--stop-with-stdin` needs.
    With `ready_seconds`, waits that long for a line of JSON on stdout. With `group`, signals also reach its children.
    """
    with ExitStack() as stack:
        errors = stack.enter_context(log.open("ab")) if log else None
        output = errors if ready_seconds is None else subprocess.PIPE
        popen = subprocess.Popen(
            command, env=env, cwd=cwd, stdin=subprocess.PIPE, stdout=output, stderr=errors, process_group=0 if group else None
        )
        assert popen.stdin
        stack.enter_context(popen.stdin)
        server = Process(" ".join([Path(command[0]).name, *map(str, command[1:2])]), popen, log, group)
        stack.callback(server.end, grace_seconds)
        if ready_seconds is not None:
            server.ready = _read_ready_line(server, ready_seconds)
        yield server


def inherited_environment() -> dict[str, str]:
    """This process's variables, except those that lead to the user's configuration. Installed models are still found."""
    env = {name: value for name, value in os.environ.items() if name not in ("HOME", "XDG_CONFIG_HOME", "WAGGLE_CONFIG_HOME")}
    if os.environ.get("HOME") and not env.get("XDG_CACHE_HOME"):
        env["XDG_CACHE_HOME"] = os.path.join(os.environ["HOME"], ".cache")
    return env


@contextmanager
def dev(
    binary: str | Path,
    *options: str,
    env: Mapping[str, str] | None = None,
    data: Path | None = None,
    listen: str = "127.0.0.1:0",
    admin_listen: str | None = None,
    log: Path | None = None,
    show_log: bool = False,
    cwd: Path | None = None,
    ready_seconds: float = 120,
    grace_seconds: float = STOP_SECONDS,
) -> Iterator[Dev]:
    """Runs `waggle dev` as `process` does, and yields it when it is ready.

    `env` is its whole environment, by default `inherited_environment()`. HOME, `data` and `log` are temporary unless given.
    `show_log` sends the log to stderr instead. The admin listener gets a free port if `listen` does.
    """
    with tempfile.TemporaryDirectory(prefix="waggle-", ignore_cleanup_errors=True) as home:
        data = data or Path(home, "data")
        log = None if show_log else log or Path(home, "log")
        env = {"HOME": home, **(inherited_environment() if env is None else env)}
        admin = ["--admin-listen", admin_listen] if admin_listen else []
        command = [binary, "dev", "--json", "--listen", listen, *admin, "--data", data, *options]
        with process(command, log, env=env, cwd=cwd, ready_seconds=ready_seconds, grace_seconds=grace_seconds) as server:
            try:
                yield Dev(server.name, server.popen, log, ready=server.ready, data=data)
            except Exception as error:
                if not isinstance(error, ServerError):
                    error.add_note(server.log_tail())
                raise


class _Signalled(BaseException):
    """Its argument is the signal's number."""


def _unwind_on_signals() -> None:
    numbers = [signal.SIGINT, signal.SIGTERM]
    # nohup ignores it.
    if signal.getsignal(signal.SIGHUP) != signal.SIG_IGN:
        numbers.append(signal.SIGHUP)

    def unwind(number: int, _frame: object) -> None:
        # `timeout` signals both its child and the process group. The second signal must not interrupt the clean-up.
        for each in numbers:
            signal.signal(each, lambda *_: None)
        raise _Signalled(number)

    for number in numbers:
        signal.signal(number, unwind)


def _run_command(command: list[str], server: Dev) -> int:
    env = os.environ | {
        "WAGGLE_MCP_URL": server.mcp_url,
        "WAGGLE_MCP_KEY": server.api_key,
        "WAGGLE_ADMIN_URL": server.admin_url,
        "WAGGLE_OPERATOR_KEY_FILE": str(server.operator_key_file),
        "WAGGLE_PID": str(server.pid),
    }
    # Through bash, COMMAND may be an exported function, and a missing one exits with 127.
    popen = subprocess.Popen(["bash", "-c", '"$@"', "with-dev.sh", *command], env=env, close_fds=False)
    try:
        code = popen.wait()
    except _Signalled:
        # Ctrl-C has reached the command too, which may be cleaning up.
        with suppress(subprocess.TimeoutExpired):
            popen.wait(1)
        Process("the command", popen).end(5)
        raise
    return code if code >= 0 else 128 - code


def main(arguments: list[str]) -> int:
    if "--" not in arguments[1:]:
        sys.exit(__doc__)
    split = arguments.index("--", 1)
    env = inherited_environment()
    if config := os.environ.get("WAGGLE_CONFIG_HOME"):
        env["WAGGLE_CONFIG_HOME"] = config
    data = Path(os.environ["WAGGLE_DATA"]) if os.environ.get("WAGGLE_DATA") else None
    ready_seconds = float(os.environ.get("WAGGLE_READY_SECONDS") or 60)
    _unwind_on_signals()
    try:
        with dev(*arguments[:split], env=env, data=data, ready_seconds=ready_seconds, grace_seconds=3) as server:
            code = _run_command(arguments[split + 1 :], server)
            server.stop()
            if code != 0:
                print(server.log_tail(), file=sys.stderr)
            return code
    except (ServerError, OSError) as error:
        sys.exit(str(error))
    except _Signalled as received:
        # A calling shell stops its own script only if the child died of the signal.
        signal.signal(received.args[0], signal.SIG_DFL)
        signal.raise_signal(received.args[0])
        raise


if __name__ == "__main__":
    sys.exit(main(sys.argv[1:]))

"""Compares the CPU time that programs use in Claude Code's prompt hook. Needs Linux and openssl.

The programs take turns, so all see the same load. Each conversation has a start, and then prompts with their responses.
HTTPS goes through a proxy on loopback, whose certificate is added to a copy of the system's bundle.
"""

import argparse
import json
import resource
import select
import socket
import socketserver
import ssl
import statistics
import sys
import tempfile
import threading
from collections.abc import Iterator
from contextlib import contextmanager, suppress
from pathlib import Path
from urllib.parse import urlsplit

import launcher
from client_laptop import Laptop, expect

DECISION = "We deploy the shop with Helm on Fridays"
PROMPTS = ("How do we deploy the shop?", "Add a health check to the chart.", "The probe times out. Why?", "Run the tests and commit.")


@contextmanager
def https_proxy(url: str, laptop: Laptop) -> Iterator[str]:
    """Yields the proxy's URL, and makes the laptop trust it."""
    request = "openssl req -x509 -newkey rsa:2048 -nodes -keyout key.pem -out certificate.pem -subj /CN=gateway"
    laptop.run(*request.split(), "-addext", "subjectAltName=IP:127.0.0.1", "-addext", "basicConstraints=CA:FALSE")
    certificate, system = laptop.home / "certificate.pem", ssl.get_default_verify_paths()
    bundle = laptop.home / "bundle.pem"
    bundle.write_bytes(Path(system.cafile).read_bytes() + certificate.read_bytes())
    laptop.env |= {"SSL_CERT_FILE": str(bundle), "SSL_CERT_DIR": system.capath}
    tls = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    tls.load_cert_chain(certificate, laptop.home / "key.pem")

    class Forward(socketserver.BaseRequestHandler):
        def handle(self) -> None:
            with (
                suppress(OSError),
                tls.wrap_socket(self.request, server_side=True) as client,
                socket.create_connection(("127.0.0.1", urlsplit(url).port or 80)) as server,
            ):
                while (ready := select.select([client, server], [], [], 30)[0]) and (data := ready[0].recv(1 << 16)):
                    (server if ready[0] is client else client).sendall(data)

    with socketserver.ThreadingTCPServer(("127.0.0.1", 0), Forward) as proxy:
        threading.Thread(target=proxy.serve_forever).start()
        try:
            yield f"https://127.0.0.1:{proxy.server_address[1]}"
        finally:
            proxy.shutdown()


def child_milliseconds() -> float:
    usage = resource.getrusage(resource.RUSAGE_CHILDREN)
    return 1000 * (usage.ru_utime + usage.ru_stime)


def converse(laptop: Laptop, program: str, url: str, session: str) -> list[float]:
    """Returns the CPU time of each prompt."""

    def hook(event: str, **fields: str) -> str:
        payload = {"hook_event_name": event, "session_id": session, "cwd": str(laptop.home / "shop"), **fields}
        output = laptop.run(program, "agent-hook", "claude-code", "--url", url, "--key-file", "key", stdin=json.dumps(payload))
        expect("waggle: " not in laptop.log[-1], f"a hook failed: {laptop.log[-1]}")
        return output

    context, times = hook("SessionStart", source="startup"), []
    for prompt in PROMPTS:
        before = child_milliseconds()
        context += hook("UserPromptSubmit", prompt=prompt)
        times.append(child_milliseconds() - before)
        hook("Stop", last_assistant_message="Done.")
    expect(DECISION in context and not laptop.spooled(), f"{program} did not recall, or did not deliver")
    return times


def compare(laptop: Laptop, programs: list[str], url: str, conversations: int) -> dict[str, float]:
    times: dict[str, list[float]] = {program: [] for program in programs}
    for number in range(conversations):
        print(f"\r{url}: conversation {number + 1} of {conversations}", end="", file=sys.stderr)
        for index, program in enumerate(programs):
            times[program] += converse(laptop, program, url, f"{urlsplit(url).scheme}-{number}-{index}")
    print(file=sys.stderr)
    return {program: statistics.median(samples) for program, samples in times.items()}


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("server", type=Path)
    parser.add_argument("programs", type=Path, nargs="+", help="the first one is the baseline")
    parser.add_argument("--conversations", type=int, default=25)
    parser.add_argument("--json", action="store_true")
    args = parser.parse_args()
    programs = [str(program.resolve()) for program in args.programs]
    with tempfile.TemporaryDirectory() as root, launcher.dev(args.server, env={}) as server:
        url, key = server.url, server.api_key
        laptop = Laptop(Path(root) / "home", "linux")
        laptop.write("key", key)
        laptop.write("shop/.git/config", "")
        laptop.run(programs[0], "memory", "add", DECISION, "--kind", "decision", "--project", "shop", "--url", url, "--key-file", "key")
        results = {"http": compare(laptop, programs, url, args.conversations)}
        with https_proxy(url, laptop) as secure:
            results["https"] = compare(laptop, programs, secure, args.conversations)
    if args.json:
        print(json.dumps({"median_cpu_ms": results}))
        return
    print("scheme  median ms  ratio  program")
    for scheme, medians in results.items():
        for program, median in medians.items():
            print(f"{scheme:6}  {median:9.1f}  {median / medians[programs[0]]:5.2f}  {program}")


if __name__ == "__main__":
    main()

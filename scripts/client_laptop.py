"""An empty home in which the client and its hooks run: natively, under qemu or under Wine."""

import json
import os
import platform
import shlex
import signal
import subprocess
import time
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path
from typing import Any, NamedTuple

from client_package import program_name

USER = "Zoë O'Neil"
POWERSHELL = "powershell.exe" if os.name == "nt" else os.environ.get("POWERSHELL", "")
POWERSHELL_COMMAND = (POWERSHELL, "-NoProfile", "-NonInteractive", "-Command")
POWERSHELL_ENV = {
    "POWERSHELL_TELEMETRY_OPTOUT": "1",
    "POWERSHELL_UPDATECHECK": "Off",
    # conda-forge's PowerShell finds its runtime only through this.
    "DOTNET_ROOT": os.environ.get("DOTNET_ROOT", str(Path(POWERSHELL).parent.parent / "lib/dotnet")),
}
# Prints the words of the one call in $env:HOOK.
PARSE_HOOK = """
$ErrorActionPreference = 'Stop'
$nodes = [scriptblock]::Create($env:HOOK).Ast.FindAll({ $true }, $true)
if ($nodes.Where({ $_.GetType().Name -eq 'PipelineChainAst' })) { throw 'Windows PowerShell 5.1 has no || or &&' }
$calls = $nodes.Where({ $_.GetType().Name -eq 'CommandAst' })
if ($calls.Count -ne 1) { throw 'expected one call' }
ConvertTo-Json @($calls[0].CommandElements.ForEach({ [string] $_.SafeGetValue() }))
"""
# Rust takes random numbers from a library of Windows 10 that Wine 8 lacks.
RANDOM_LIBRARY = """
#include <windows.h>
#include <bcrypt.h>
__declspec(dllexport) BOOL WINAPI ProcessPrng(BYTE *bytes, SIZE_T count) {
    return BCryptGenRandom(NULL, bytes, count, BCRYPT_USE_SYSTEM_PREFERRED_RNG) == 0;
}
"""


class Agent(NamedTuple):
    name: str
    settings: str
    start: str
    prompt: str
    response: str
    response_field: str


AGENTS = (
    Agent("claude-code", ".claude/settings.json", "SessionStart", "UserPromptSubmit", "Stop", "last_assistant_message"),
    Agent("codex", ".codex/hooks.json", "SessionStart", "UserPromptSubmit", "Stop", "last_assistant_message"),
    Agent("gemini", ".gemini/settings.json", "SessionStart", "BeforeAgent", "AfterAgent", "prompt_response"),
    Agent("cursor", ".cursor/hooks.json", "sessionStart", "beforeSubmitPrompt", "afterAgentResponse", "text"),
)


def expect(condition: object, problem: str) -> None:
    if not condition:
        raise AssertionError(problem)


class Laptop:
    """Its environment has no key, no URL and no path to the program, like that of an agent started from the desktop."""

    def __init__(self, home: Path, target: str, emulator: tuple[str, ...] = ()) -> None:
        home.mkdir(parents=True, exist_ok=True)
        self.home, self.emulator, self.is_windows = home, emulator, "windows" in target
        self.program = home / ".local/bin" / program_name(target)
        self.log: list[str] = []
        self.env = {"WAGGLE_HOOK_TIMEOUT_SECONDS": "30"}
        if os.name == "nt":
            self.env |= {name: os.environ[name] for name in ("SYSTEMROOT", "COMSPEC", "PATH", "PATHEXT", "TEMP", "TMP")}
            for name, folder in (("USERPROFILE", ""), ("APPDATA", "AppData/Roaming"), ("LOCALAPPDATA", "AppData/Local")):
                (home / folder).mkdir(parents=True, exist_ok=True)
                self.env[name] = str(home / folder)
        else:
            self.env |= {"HOME": str(home), "PATH": "/usr/bin:/bin:/usr/sbin", "LANG": "C.UTF-8"}

    def path(self, path: Path) -> str:
        """The path as the client sees it."""
        return str(path)

    def write(self, name: str, text: str) -> Path:
        """Writes a private file with CRLF line endings."""
        file = self.home / name
        file.parent.mkdir(parents=True, exist_ok=True)
        file.touch(0o600)
        file.write_text(text, encoding="utf-8", newline="\r\n")
        return file

    def run(self, *command: str, stdin: str = "", env: dict[str, str] | None = None) -> str:
        done = subprocess.run(
            command, input=stdin.encode(), env=self.env | (env or {}), cwd=self.home, capture_output=True, timeout=180, check=False
        )
        self.log.append(f"$ {' '.join(command)}\n{(done.stdout + done.stderr).decode(errors='replace')}")
        expect(done.returncode == 0, f"the last command ended with {done.returncode}")
        return done.stdout.decode(errors="replace")

    def waggle(self, *arguments: str) -> str:
        return self.run(*self.emulator, self.path(self.program), *arguments)

    def shell(self, line: str) -> tuple[str, ...]:
        if self.is_windows:
            return (*POWERSHELL_COMMAND, line)
        return ("sh", "-c", f"{shlex.join(self.emulator)} {line}")

    def hook(self, agent: Agent, event: str, session: str, **fields: str) -> str:
        """Runs the hook that the agent's settings name, in that agent's repository, and returns the context for the model."""
        [entry] = json.loads((self.home / agent.settings).read_bytes())["hooks"][event]
        [handler] = entry.get("hooks", [entry])
        line = (self.is_windows and handler.get("commandWindows")) or handler["command"]
        command = (*self.emulator, line, *handler["args"]) if "args" in handler else self.shell(line)

        folder = self.path(self.home / agent.name)
        payload: dict[str, Any] = {"hook_event_name": event, "session_id": f"{agent.name}-{session}", **fields}
        mark = ""
        if agent.name != "cursor":
            payload |= {"cwd": folder, "source": "startup"}
        elif self.is_windows:
            # Cursor sends a byte order mark, and the path of a URI.
            mark, payload["workspace_roots"] = "\ufeff", ["/" + folder[0].lower() + folder[1:].replace("\\", "/")]
        else:
            payload["workspace_roots"] = [folder]
        text = f"{mark}{json.dumps(payload, indent=1, ensure_ascii=False)}\n".replace("\n", "\r\n")
        output = json.loads(self.run(*command, stdin=text))
        return str(output.get("additional_context") or output.get("hookSpecificOutput", {}).get("additionalContext", ""))

    def say(self, agent: Agent, session: str, prompt: str, response: str) -> None:
        self.hook(agent, agent.prompt, session, prompt=prompt)
        self.hook(agent, agent.response, session, **{agent.response_field: response})

    def spooled(self) -> str:
        return "".join(file.read_text(encoding="utf-8") for file in self.home.rglob("pending/*.json"))


class WineLaptop(Laptop):
    def __init__(self, root: Path, target: str) -> None:
        self.drive = root / "wine/drive_c"
        super().__init__(root / "host", target, ("wine",))
        self.env |= {"WINEPREFIX": str(self.drive.parent), "USER": USER, "TMPDIR": str(root)}
        self.env |= {"WINEDEBUG": "-all", "WINEDLLOVERRIDES": "mscoree=;mshtml=;winemenubuilder.exe="}
        self.home = self.drive / "users" / USER
        self.program = self.home / ".local/bin/waggle.exe"
        self.parsed: dict[str, list[str]] = {}

    def path(self, path: Path) -> str:
        return "\\".join(("C:", *path.relative_to(self.drive).parts))

    def shell(self, line: str) -> tuple[str, ...]:
        """Wine has no PowerShell. That of Linux parses the line, and Wine runs the call in it."""
        expect(POWERSHELL, "the hooks for Windows need pwsh, or micromamba to install it")
        if line not in self.parsed:
            self.parsed[line] = json.loads(self.run(*POWERSHELL_COMMAND, PARSE_HOOK, env=POWERSHELL_ENV | {"HOOK": line}))
        return (*self.emulator, *self.parsed[line])

    @contextmanager
    def booted(self) -> Iterator[None]:
        """Wine's services start here, because they would keep the pipes of a later command open."""
        self.drive.parent.mkdir()
        with subprocess.Popen(["wineserver", "--foreground", "--persistent"], env=self.env) as server:
            try:
                # Signal 0 only asks whether this prefix has its server.
                while subprocess.call(["wineserver", "--kill=0"], env=self.env) != 0:
                    expect(server.poll() is None, "wineserver did not start")
                    time.sleep(0.1)
                subprocess.run(["wine", "wineboot"], env=self.env, stderr=subprocess.DEVNULL, timeout=600, check=True)
                library = self.drive / "windows/system32/bcryptprimitives.dll"
                if not library.exists():
                    self.run("x86_64-w64-mingw32-gcc", "-shared", "-o", str(library), "-xc", "-", "-lbcrypt", stdin=RANDOM_LIBRARY)
                expect("\nHOME=" not in self.run("wine", "cmd", "/c", "set"), "Wine passes HOME on, which Windows does not set")
                yield
            finally:
                server.send_signal(signal.SIGINT)


@contextmanager
def laptop_for(target: str, root: Path) -> Iterator[Laptop]:
    processor, is_linux = target.partition("-")[0], platform.system() == "Linux"
    if is_linux and "windows" in target:
        laptop = WineLaptop(root, target)
        with laptop.booted():
            yield laptop
    else:
        yield Laptop(root / USER, target, (f"qemu-{processor}",) if is_linux and processor != platform.machine() else ())

"""A real browser without a window, for tests of pages: Chromium, told what to do over two pipes.

It speaks the DevTools protocol (https://chromedevtools.github.io/devtools-protocol/): JSON, each
message ended by a zero byte.
"""

import base64
import fcntl
import json
import os
import select
import shutil
import signal
import subprocess
import tempfile
import time
from typing import Any

NAMES = ("chromium", "chromium-browser", "google-chrome")
ANSWER_S = 30.0
# It calls home otherwise, and asks for a password of the desktop.
QUIET = ("--headless", "--disable-gpu", "--disable-quic", "--no-first-run", "--disable-sync",
         "--disable-background-networking", "--disable-component-update", "--disable-extensions",
         "--disable-dev-shm-usage", "--password-store=basic", "--remote-debugging-pipe")


def find_browser() -> str | None:
    """QUORIS_BROWSER, or the first that is on the PATH."""
    named = os.environ.get("QUORIS_BROWSER")
    return named or next(filter(None, map(shutil.which, NAMES)), None)


class Browser:
    def __init__(self, binary: str) -> None:
        self.profile = tempfile.mkdtemp(prefix="quoris-browser-")
        (its_in, self.out), (self.into, its_out) = os.pipe(), os.pipe()
        # Its ends have to be 3 and 4; copies far above those can't be in each other's way.
        ends = [fcntl.fcntl(end, fcntl.F_DUPFD, 20) for end in (its_in, its_out)]
        # Only root needs the flag, and must have it.
        flags = [*QUIET, *(["--no-sandbox"] if os.geteuid() == 0 else [])]
        self.process = subprocess.Popen(
            ["bash", "-c", f'exec "$@" 3<&{ends[0]} 4>&{ends[1]}', "browser", binary, *flags,
             f"--user-data-dir={self.profile}", "about:blank"],
            pass_fds=ends, stdin=subprocess.DEVNULL, stdout=subprocess.DEVNULL,
            stderr=subprocess.DEVNULL, start_new_session=True)
        for end in (its_in, its_out, *ends):
            os.close(end)
        self.buffer = b""
        self.asked = 0
        self.events: list[dict[str, Any]] = []

    def ask(self, method: str, session: str | None = None, **parameters: Any) -> dict[str, Any]:
        self.asked += 1
        message = {"id": self.asked, "method": method, "params": parameters}
        if session:
            message["sessionId"] = session
        os.write(self.out, json.dumps(message).encode() + b"\0")
        end = time.monotonic() + ANSWER_S
        while True:
            told = self.read(end)
            if told.get("id") == self.asked:
                if "error" in told:
                    raise AssertionError(f"{method}: {told['error']['message']}")
                return told["result"]

    def read(self, end: float) -> dict[str, Any]:
        """The next message; events are kept as well."""
        while b"\0" not in self.buffer:
            if not select.select([self.into], [], [], max(end - time.monotonic(), 0))[0]:
                raise AssertionError("the browser doesn't answer")
            data = os.read(self.into, 1 << 16)
            if not data:
                raise AssertionError("the browser has ended")
            self.buffer += data
        line, _, self.buffer = self.buffer.partition(b"\0")
        told = json.loads(line)
        if "method" in told:
            self.events.append(told)
        return told

    def open(self, url: str, **screen: Any) -> "Page":
        return Page(self, url, **screen)

    def close(self) -> None:
        """Ends it with its helpers, which are in a session of its own."""
        try:
            os.killpg(self.process.pid, signal.SIGKILL)
        except ProcessLookupError:
            pass
        self.process.wait()
        os.close(self.out)
        os.close(self.into)
        shutil.rmtree(self.profile, ignore_errors=True)


class Page:
    """A tab. `dark`: what the visitor's system prefers."""

    def __init__(self, browser: Browser, url: str, width: int = 1280, height: int = 900,
                 dark: bool = False) -> None:
        self.browser = browser
        self.target = browser.ask("Target.createTarget", url="about:blank")["targetId"]
        self.session = browser.ask("Target.attachToTarget", targetId=self.target,
                                   flatten=True)["sessionId"]
        for domain in ("Page", "Runtime", "Log"):
            self.ask(f"{domain}.enable")
        self.ask("Emulation.setDeviceMetricsOverride", width=width, height=height,
                 deviceScaleFactor=1, mobile=width < 600)
        self.ask("Emulation.setEmulatedMedia", features=[
            {"name": "prefers-color-scheme", "value": "dark" if dark else "light"}])
        self.ask("Page.navigate", url=url)

    def ask(self, method: str, **parameters: Any) -> dict[str, Any]:
        return self.browser.ask(method, self.session, **parameters)

    def run(self, script: str) -> Any:
        """The value of an expression; an error of the script is one of the test."""
        told = self.ask("Runtime.evaluate", expression=script, returnByValue=True,
                        awaitPromise=True, userGesture=True)
        if "exceptionDetails" in told:
            raise AssertionError(f"{script}: {told['exceptionDetails']}")
        return told["result"].get("value")

    def text(self, selector: str = "body") -> str:
        """What a visitor sees there; nothing of what is hidden."""
        return self.run(f"(element => element?.checkVisibility() ? element.innerText : '')"
                        f"(document.querySelector({json.dumps(selector)}))")

    def complaints(self) -> list[str]:
        """Errors and warnings of the console so far, and exceptions that nobody caught."""
        found = []
        self.run("0")
        for event in self.browser.events:
            if event.get("sessionId") != self.session:
                continue
            told = event["params"]
            if event["method"] == "Runtime.exceptionThrown":
                found.append(json.dumps(told["exceptionDetails"])[:500])
            elif event["method"] == "Log.entryAdded" and told["entry"]["level"] != "info":
                found.append(f"{told['entry']['text']} {told['entry'].get('url', '')}")
            elif event["method"] == "Runtime.consoleAPICalled" and told["type"] == "error":
                found.append(json.dumps(told["args"])[:500])
        return found

    def save_picture(self, path: str, whole: bool = True) -> None:
        shot = self.ask("Page.captureScreenshot", captureBeyondViewport=whole, **(
            {"clip": {"x": 0, "y": 0, "scale": 1, **{
                name: self.run(f"document.documentElement.scroll{name.title()}")
                for name in ("width", "height")}}} if whole else {}))
        with open(path, "wb") as file:
            file.write(base64.b64decode(shot["data"]))

    def close(self) -> None:
        self.browser.ask("Target.closeTarget", targetId=self.target)

"""A client of the HTTP API."""

import base64
import http.client
import json
import urllib.parse

JSON = {"Content-Type": "application/json"}
DEADLINE_S = 30


class Http:
    """One connection."""

    def __init__(self, port: int, user: str = ""):
        self.connection = http.client.HTTPConnection("127.0.0.1", port, timeout=DEADLINE_S)
        self.login = {"Authorization": "Basic " + base64.b64encode(user.encode()).decode()}
        self.login = self.login if user else {}

    def ask(self, method: str, path: str, body: bytes | str | None = None,
            headers: dict[str, str] | None = None) -> tuple[int, bytes]:
        self.connection.request(method, path, body, {**self.login, **(headers or {})})
        self.response = self.connection.getresponse()
        return self.response.status, self.response.read()

    def command(self, *words: object) -> tuple[int, object]:
        status, body = self.ask("POST", "/commands", json.dumps(words), JSON)
        return status, json.loads(body)


def path_of(key: bytes) -> str:
    return "/keys/" + urllib.parse.quote(key, safe="")

"""The nginx block of docs/http.md, run by a real nginx on loopback."""

import json
import os
import re
import shutil
import socket
import subprocess
import tempfile
import unittest

from support.harness import PEERS, ROOT, ServerTest, free_port, wait_until
from support.http_client import JSON, Http, path_of

NGINX = shutil.which("nginx", path=os.pathsep.join([PEERS, os.environ["PATH"], "/usr/sbin"]))
CONFIG = """
daemon off;
master_process off;
pid nginx.pid;
events {}
http {
    access_log off;
    client_body_temp_path body;
    proxy_temp_path proxy;
    fastcgi_temp_path fastcgi;
    uwsgi_temp_path uwsgi;
    scgi_temp_path scgi;
    server {
        listen 127.0.0.1:%d;
        %s
    }
}
"""


def documented_block(upstream: str) -> str:
    with open(os.path.join(ROOT, "docs/http.md"), encoding="utf-8") as page:
        (block,) = re.findall(r"```nginx\n(.*?)```", page.read(), re.DOTALL)
    block, count = re.subn(r"(?<=proxy_pass http://)[\d.]+:\d+", upstream, block)
    assert count == block.count("proxy_pass") == 1, "the test must not leave loopback"
    return block


def is_listening(port: int) -> bool:
    with socket.socket() as probe:
        return probe.connect_ex(("127.0.0.1", port)) == 0


@unittest.skipUnless(NGINX, "no nginx: run scripts/peers nginx")
class BehindNginx(ServerTest):
    @classmethod
    def setUpClass(cls):
        super().setUpClass()
        upstream = free_port()
        with cls.server.client() as client:
            client.call("CONFIG", "SET", "http-port", upstream)
        cls.port = free_port()
        folder = cls.enterClassContext(tempfile.TemporaryDirectory())
        with open(os.path.join(folder, "nginx.conf"), "w", encoding="utf-8") as file:
            file.write(CONFIG % (cls.port, documented_block(f"127.0.0.1:{upstream}")))
        nginx = cls.enterClassContext(
            subprocess.Popen([NGINX, "-p", folder, "-c", "nginx.conf", "-e", "stderr"]))
        cls.addClassCleanup(nginx.kill)
        wait_until(lambda: is_listening(cls.port), "nginx listens")

    def setUp(self):
        super().setUp()
        self.web = Http(self.port)
        self.addCleanup(self.web.connection.close)

    def test_keys_arrive_unchanged(self):
        keys = [b"u/../admin", b"a//b", b"a/./b", b"a/", b"100%", b"%2F", b"a?b#c", b"a b+c",
                b"\xff\r\n", b"$uri"]
        for key in keys:
            path = "/quoris" + path_of(key)
            self.assertEqual(self.web.ask("PUT", path + "?ttl=100", key)[0], 204, key)
            self.assertEqual(self.web.ask("GET", path), (200, key))
            self.assertGreater(self.client.call("TTL", key), 0)
        self.assertCountEqual(self.client.call("KEYS", "*"), keys)

    def test_a_path_that_only_resolves_to_the_prefix_is_refused(self):
        self.assertEqual(self.web.ask("PUT", "/other/../quoris/keys/a", b"v")[0], 400)
        self.assertEqual(self.client.call("DBSIZE"), 0)

    def test_large_values_pass_both_ways(self):
        value = "x" * 2_000_000
        self.assertEqual(self.web.ask("PUT", "/quoris/keys/a", value)[0], 204)
        status, body = self.web.ask("GET", "/quoris/keys/a", headers={"Accept": "application/json"})
        self.assertEqual((status, json.loads(body)), (200, {"type": "string", "value": value}))

    def test_the_dashboard_can_send_commands_and_gets_events(self):
        self.assertIn(b"<!doctype html>", self.web.ask("GET", "/quoris/")[1])
        headers = {**JSON, "Origin": f"http://127.0.0.1:{self.port}"}
        self.assertEqual(self.web.ask("POST", "/quoris/commands", '["PING"]', headers)[0], 200)
        self.web.connection.request("GET", "/quoris/admin/events")
        with self.web.connection.getresponse() as events:
            self.assertEqual(events.readline(), b"retry: 1000\n")


if __name__ == "__main__":
    unittest.main()

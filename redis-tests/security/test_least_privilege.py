"""The manual's minimal users, and where secrets may appear. Every secret contains MARKER."""

import re
import subprocess
import unittest
from pathlib import Path

from support.cluster import JOIN_S, Cluster, steady_port
from support.fixtures.config_file import use_config
from support.harness import QUORIS, ROOT, Server, clean_environment, quoris_is_oracle, wait_until
from support.http_client import Http

MARKER = "s3cr3t-marker"
SECRETS = ("requirepass", "masterauth", "cluster-secret", "cluster-secret-alternate",
           "tls-key-file-pass", "tls-client-key-file-pass", "sentinel-password")
ADMIN = ("default", f"{MARKER}-requirepass")
REPORTS = ("CONFIG GET *", "CONFIG GET primaryauth " + " ".join(SECRETS).upper(), "INFO everything",
           "CLUSTER CONFIG GET *", "ACL LIST", "ACL LOG", "SLOWLOG GET -1", "CLIENT LIST",
           "METRICS", "NODES FULL", "CLUSTER PLAN", "STATUS", "STATUS HISTORY", "ROLE")


def setUpModule():
    if quoris_is_oracle():
        raise unittest.SkipTest("these rules are Quoris's own")


def documented_users():
    page = Path(ROOT, "docs/security.md").read_text(encoding="utf-8")
    rows = re.findall(r"^\| `([\w-]+)` \|.*\| `(\+.*)` \|$", page, re.MULTILINE)
    return {name: rules.replace("\\", "").split() for name, rules in rows}


def use_secret_file(server, name, text):
    path = Path(server.folder, f"{name}.secret")
    path.write_text(text, encoding="utf-8")
    server.environment[f"QUORIS_{name.upper().replace('-', '_')}_FILE"] = str(path)


class SecuredCluster(unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        cls.cluster = Cluster("--partitions", "1", "--loglevel", "debug",
                              "--slowlog-log-slower-than", "0", "--slowlog-max-len", "10000")
        cls.addClassCleanup(cls.cluster.remove)
        cls.http_port = steady_port()
        cls.node = cls.cluster.add("--http-port", str(cls.http_port))
        for node in (cls.node, cls.cluster.add(), cls.cluster.add()):
            use_config(node, "")
            for name in SECRETS:
                use_secret_file(node, name, f"{MARKER}-{name}\n")
            node.login = ADMIN
            node.begin()
        cls.cluster.wait_agreed(3, JOIN_S)
        cls.cluster.wait_settled()
        cls.cluster.wait_formed()
        cls.node.call("SET", "key", "value")
        cls.users = {**documented_users(), "auditor": ["+@all", "-config|set"]}
        for name, rules in cls.users.items():
            cls.node.call("ACL", "SETUSER", name, "on", f">{MARKER}", *rules)

    def assert_no_secret(self, data, where):
        leaks = [line[:300] for line in data.splitlines() if MARKER.encode() in line]
        self.assertEqual(leaks, [], where)

    def tool(self, *words):
        done = subprocess.run([QUORIS, *words], capture_output=True, cwd=self.node.folder,
                              env=clean_environment(), timeout=60, check=False)
        self.assert_no_secret(done.stdout + done.stderr, words)
        return done

    def url(self, user):
        return f"redis://{user}:{MARKER}@{self.node.address}"

    def log_in(self, user):
        client = self.node.client()
        self.addCleanup(client.close)
        client.call("AUTH", user, MARKER)
        return client

    def get(self, login, path):
        web = Http(self.http_port, login)
        self.addCleanup(web.connection.close)
        status, body = web.ask("GET", path)
        self.assert_no_secret(body, path)
        return status

    def test_each_user_can_do_its_job(self):
        self.node.call("ACL", "LOG", "RESET")
        for user, *flags in (("backup",), ("data-backup", "--data-only")):
            done = self.tool("backup", "--from", self.url(user), *flags, user)
            self.assertEqual(done.returncode, 0, done.stderr)
        wait_until(lambda: self.tool("status", self.url("status")).returncode == 0, "it is healthy")
        for path in ("/metrics", "/admin/status"):
            self.assertEqual(self.get(f"monitoring:{MARKER}", path), 200)
        self.assertEqual(self.node.call("ACL", "LOG"), [])

    def test_no_user_can_administer(self):
        for user in documented_users():
            client = self.log_in(user)
            for command in ("CLUSTER LEAVE n3", "CLUSTER REMOVE n3", "CLUSTER CONFIG SET timeout 1",
                            "CLUSTER CONFIG UNSET timeout", "CONFIG SET timeout 1", "SHUTDOWN",
                            "ACL SETUSER other", "FUNCTION FLUSH", "FLUSHALL", "DEL key",
                            "CONFIG REWRITE"):
                self.assertRegex(client.raw(*command.split()), b"^-NOPERM", (user, command))

    def test_no_secret_is_in_a_log_error_file_or_lesser_users_reply(self):
        monitor = self.log_in("auditor")
        monitor.call("MONITOR")
        with self.node.client() as admin:
            shown = admin.raw("CONFIG", "GET", *SECRETS)
            self.assertEqual(shown.count(MARKER.encode()), len(SECRETS))
            for command in ("AUTH {}", "AUTH nobody {}", "HELLO 2 AUTH nobody {}",
                            "CONFIG SET masterauth {}", "CONFIG SET cluster-secret {}",
                            "CONFIG SET requirepass {} more", "CLUSTER CONFIG SET requirepass {}",
                            "ACL SETUSER other >{} bad-rule",
                            f"MIGRATE 127.0.0.1 {self.node.port} absent 0 100 AUTH {{}}"):
                self.assert_no_secret(admin.raw(*command.format(MARKER).split()), command)
            admin.call("ECHO", "the end")
        while b"the end" not in (line := monitor.read().raw):
            self.assert_no_secret(line, "MONITOR")
        self.assertEqual(self.get(f"nobody:{MARKER}", "/metrics"), 401)
        for user in self.users:
            client = self.log_in(user)
            for command in REPORTS:
                self.assert_no_secret(client.raw(*command.split()), (user, command))
        for node in self.cluster.nodes:
            node.call("CONFIG", "REWRITE")
            for path in Path(node.folder).rglob("*"):
                if not path.is_file() or path.suffix == ".secret":
                    continue
                data = path.read_bytes()
                if path.name == "quoris.cluster":
                    self.assertEqual(path.stat().st_mode & 0o077, 0)
                    data = data.replace(f"{MARKER}-cluster-secret".encode(), b"", 1)
                self.assert_no_secret(data, path)

    def test_no_secret_is_in_the_output_of_a_wrong_command_line(self):
        for words in (("status", self.url("nobody")), ("status", self.url("status") + "x"),
                      ("status", self.node.address, f"--password={MARKER}"),
                      ("backup", f"--from={self.url('nobody')}", "unused"),
                      ("check", self.url("status")), ("recover", "unused", self.url("status")),
                      ("stauts", self.url("status")), (self.url("status"),),
                      ("check-config", "--requirepass", MARKER, MARKER),
                      ("check-config", f"--requirepas={MARKER}"),
                      ("check-config", "--user", f"ann on >{MARKER} bad-rule")):
            with self.subTest(words):
                self.assertNotEqual(self.tool(*words).returncode, 0)


class Files(unittest.TestCase):
    def setUp(self):
        self.server = Server(QUORIS, started=False)
        self.addCleanup(self.server.stop)

    def start(self):
        self.server.start()
        client = self.server.client()
        self.addCleanup(client.close)
        return client

    def test_a_rewrite_keeps_a_percentage_until_it_is_changed(self):
        config = use_config(self.server, "maxmemory 75%\n")
        client = self.start()
        for name, written in (("timeout", "75%"), ("maxmemory", "123456789")):
            client.call("CONFIG", "SET", name, 123456789)
            client.call("CONFIG", "REWRITE")
            self.assertEqual(re.findall("maxmemory (.*)", config.read_text()), [written])

    def test_a_trailing_space_in_a_secret_file_is_reported(self):
        use_secret_file(self.server, "requirepass", f"{MARKER} \n")
        self.start().call("AUTH", f"{MARKER} ")
        self.assertIn("the file ends with a space", self.server.output())

    def test_an_acl_file_without_the_default_user_does_not_open_the_server(self):
        file = Path(self.server.folder, "users.acl")
        self.server.arguments += ["--aclfile", "users.acl"]
        for text, said in (("", "has no users"), ("user ann on\n", "has no line for the default")):
            file.write_text(text)
            self.assertRaisesRegex(AssertionError, f"users.acl {said}", self.server.start)
        file.write_text(f"user default on >{MARKER} +@all\n")
        client = self.start()
        client.call("AUTH", MARKER)
        file.write_text("user ann on\n")
        self.assertIn(b"has no line for the default user", client.raw("ACL", "LOAD"))
        with self.server.client() as other:
            self.assertIn(b"NOAUTH", other.raw("PING"))


if __name__ == "__main__":
    unittest.main()

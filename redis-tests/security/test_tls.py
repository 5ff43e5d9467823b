"""TLS at every port: clients, certificates, what is read again, REPLICAOF, nodes of a cluster.

The certificates are made by `openssl`, for each test anew.
"""

import contextlib
import os
import signal
import socket
import ssl
import subprocess
import threading
import time
import unittest

import redis

from support.cluster import AUTO_SPLIT, JOIN_S, steady_port
from support.fixtures.counters import Ends
from support.fixtures.tls import TlsTest
from support.fixtures.tls import setUpModule  # noqa: F401
from support.harness import ORACLE, QUORIS, need_quoris, wait_until
from support.metrics import read_metrics
from support.resp import Client
from support.tls_server import Certificates, TlsServer


class Clients(TlsTest):
    def test_clients_do_all_they_do_without_it(self):
        server = self.server("--port", "0")
        self.assertEqual(self.cli(server.tls_port, "SET", "key", "value"), "OK")
        client = self.redis(server)
        self.assertEqual(client.get("key"), b"value")
        big = os.urandom(3_000_000)
        client.set("big", big)
        self.assertEqual(client.get("big"), big)
        with client.pipeline(transaction=False) as pipe:
            for number in range(20_000):
                pipe.set(f"k{number}", number)
            self.assertEqual(len(pipe.execute()), 20_000)
        listener = client.pubsub()
        listener.subscribe("news")
        self.assertEqual(listener.get_message(timeout=10)["type"], "subscribe")
        client.publish("news", "hello")
        self.assertEqual(listener.get_message(timeout=10)["data"], b"hello")
        listener.close()
        (shown,) = [each for each in client.client_list() if each["cmd"].startswith("client")]
        self.assertTrue(shown["addr"].startswith("127.0.0.1:"))
        self.assertEqual(client.info("server")["tcp_port"], server.tls_port)

    def test_a_dismissed_client_gets_the_end_and_no_reset(self):
        server, source = self.server("--tls-auth-clients", "no"), self.server()
        context = ssl.create_default_context(cafile=self.certificates.path("ca.crt"))
        context.check_hostname = False
        plain = socket.create_connection(("127.0.0.1", server.tls_port), 10)
        with context.wrap_socket(plain, suppress_ragged_eofs=False) as subscriber:
            subscriber.sendall(b"SUBSCRIBE news\r\n")
            self.assertIn(b"news", subscriber.recv(1024))
            with server.client() as operator:
                operator.call("REPLICAOF", "127.0.0.1", source.port)
            self.assertEqual(subscriber.recv(1024), b"")
            # More than the sockets buffer, so the server has to read it.
            socket.socket.sendall(subscriber, bytes(16 << 20))

    def test_scripts_are_debugged_without_it(self):
        server = self.server()
        path = self.certificates.path("script.lua")
        with open(path, "w", encoding="utf-8") as file:
            file.write("return redis.call('set', 'key', 'value')")
        said = self.cli(server.tls_port, "--ldb", "--eval", path)
        self.assertIn("can't be debugged over TLS", said)
        self.assertEqual(self.cli(server.tls_port, "EXISTS", "key"), "0")

    def test_who_shows_no_good_certificate_is_refused(self):
        server = self.server()
        made = self.certificates
        made.make("stranger")
        made.make("forged", "stranger")
        self.assertEqual(self.cli(server.tls_port, "PING"), "PONG")
        for flags in (made.cli_flags(""), made.cli_flags("forged")):
            self.assertNotIn("PONG", self.cli(server.tls_port, "PING", flags=flags))
        wait_until(lambda: "certificate verify failed" in server.output(), "the refusal is logged")
        self.assertIn("peer did not return a certificate", server.output())
        with server.client() as control:
            self.assertEqual(control.raw("CONFIG", "SET", "tls-auth-clients", "no"), b"+OK\r\n")
        self.assertEqual(self.cli(server.tls_port, "PING", flags=made.cli_flags("")), "PONG")

    def test_clients_at_the_wrong_port_are_told(self):
        server = self.server()
        with Client(("127.0.0.1", server.tls_port)) as plain:
            self.assertIn(b"-ERR this port speaks TLS", plain.raw("PING"))
        wait_until(lambda: "does not speak TLS" in server.output(), "the plain client is logged")
        with socket.create_connection(("127.0.0.1", server.port), 10) as raw:
            with self.assertRaises(ssl.SSLError):
                ssl._create_unverified_context().wrap_socket(raw)
        wait_until(lambda: "tried TLS on a port without TLS" in server.output(),
                   "the TLS client is logged")

    def test_new_certificates_are_taken_while_it_runs_and_bad_ones_are_not(self):
        server = self.server()
        made = self.certificates
        client = self.redis(server)
        self.assertTrue(client.ping())
        kept = client.connection_pool.get_connection("PING")
        serial = self.serial_shown(server)

        made.make("server", "ca")
        self.assertEqual(self.serial_shown(server), serial)
        server.process.send_signal(signal.SIGHUP)
        wait_until(lambda: self.serial_shown(server) != serial, "SIGHUP has it read again")

        serial = self.serial_shown(server)
        made.make("server", "ca")
        with server.client() as control:
            path = made.path("server.crt")
            self.assertEqual(control.raw("CONFIG", "SET", "tls-cert-file", path), b"+OK\r\n")
            self.assertNotEqual(self.serial_shown(server), serial)
            serial = self.serial_shown(server)
            with open(made.path("broken.crt"), "w") as file:
                file.write("nothing")
            refused = control.raw("CONFIG", "SET", "tls-cert-file", made.path("broken.crt"))
            self.assertIn(b"cannot use " + made.path("broken.crt").encode(), refused)
            self.assertIn(path.encode(), control.raw("CONFIG", "GET", "tls-cert-file"))
        self.assertEqual(self.serial_shown(server), serial)
        kept.send_command("PING")
        self.assertEqual(kept.read_response(), b"PONG")

    def serial_shown(self, server):
        """Of the certificate that the server shows."""
        context = ssl._create_unverified_context()
        context.load_cert_chain(self.certificates.path("client.crt"),
                                self.certificates.path("client.key"))
        with socket.create_connection(("127.0.0.1", server.tls_port), 10) as raw:
            with context.wrap_socket(raw) as connection:
                return connection.getpeercert(binary_form=True)

    def test_a_start_without_what_it_needs_says_so(self):
        folder = self.certificates.folder
        for flags, said in (
                ([], "tls-port needs a certificate: set tls-cert-file and tls-key-file"),
                (["--tls-cert-file", "/none", "--tls-key-file", "/none", "--tls-auth-clients",
                  "no"],
                 "tls-cert-file: cannot use /none: No such file or directory"),
                (self.certificates.settings("server")[:4], "set tls-ca-cert-file")):
            done = subprocess.run(
                [QUORIS, "--port", "0", "--tls-port", str(steady_port()), "--data-dir",
                 os.path.join(folder, "data"), *flags], capture_output=True, text=True, timeout=60)
            self.assertEqual(done.returncode, 1)
            self.assertIn(said, done.stderr)
            self.assertIn(said, self.run_quoris(1, "check-config", "--tls-port", "6380", *flags))

    def test_check_config_accepts_good_files_and_refuses_a_blocked_data_dir(self):
        flags = ["check-config", "--tls-port", "6380", *self.certificates.settings("server")]
        self.run_quoris(0, *flags)
        said = self.run_quoris(1, *flags, "--data-dir", self.certificates.path("ca.crt/data"))
        self.assertIn("ca.crt is not a directory", said)

    def test_check_config_refuses_a_cluster_certificate_of_an_unknown_issuer(self):
        self.certificates.make("self-signed")
        flags = ["check-config", "--tls-port", "6380", *self.certificates.settings("self-signed")]
        self.run_quoris(0, *flags)
        said = self.run_quoris(1, *flags, "--tls-cluster", "yes")
        self.assertIn("tls-cert-file is not trusted", said)

    def test_a_key_of_another_type_is_refused_and_the_old_pair_stays(self):
        server = self.server()
        key = self.certificates.path("other.key")
        subprocess.run(["openssl", "genpkey", "-algorithm", "ed25519", "-out", key], check=True)
        with server.client() as control:
            refused = control.raw("CONFIG", "SET", "tls-key-file", key)
        self.assertIn(b"the key type does not match the certificate", refused)
        self.assertEqual(self.cli(server.tls_port, "PING"), "PONG")

    def test_a_certificate_without_client_auth_is_named_on_both_sides(self):
        made = self.certificates
        made.make("web", "ca", extensions=["extendedKeyUsage=serverAuth"])
        server = self.server()
        said = self.run_quoris(1, "export", "--rdb", made.path("dump.rdb"), "--from",
                               f"127.0.0.1:{server.tls_port}", *made.cli_flags("web"))
        wait_until(lambda: "the peer's certificate needs clientAuth" in server.output(),
                   "the server logs the reason")
        # A reset may overtake the server's alert.
        self.assertRegex(said, "our certificate has clientAuth|closed before the end")
        said = self.run_quoris(0, "check-config", "--tls-cluster", "yes", *made.settings("web"))
        self.assertIn("tls-cert-file lacks clientAuth", said)

    def test_a_metric_follows_the_expiry_of_the_certificates(self):
        server = self.server()
        with server.client() as control:
            def days_left():
                metrics = read_metrics(control.call("METRICS"))
                samples = metrics["quoris_tls_certificate_expiry_timestamp_seconds"]
                return {labels.split('"')[1]: round((at - time.time()) / 86400)
                        for labels, at in samples.items()}

            self.assertEqual(days_left(), {"tls-cert-file": 30, "tls-ca-cert-file": 30})
            self.certificates.make("server", "ca", days=7)
            control.call("CONFIG", "SET", "tls-cert-file", self.certificates.path("server.crt"))
            self.assertEqual(days_left(), {"tls-cert-file": 7, "tls-ca-cert-file": 30})
            self.assertRegex(control.call("INFO", "conditions"),
                             rb"(?s)health:healthy.*certificate-expiring")
            self.certificates.expire("server")
            control.call("CONFIG", "SET", "tls-cert-file", self.certificates.path("server.crt"))
            wait_until(lambda: b"tls-cert-file has expired" in control.call("INFO", "conditions"),
                       "the verdict names the expiry")


class Outward(TlsTest):
    def test_replicaof_migrate_and_the_programs_speak_it(self):
        source = self.server("--port", "0", binary=ORACLE)
        server = self.server("--tls-replication", "yes")
        with source.client() as there, server.client() as here:
            there.ask("SET", "key", "value")
            here.ask("REPLICAOF", "127.0.0.1", str(source.tls_port))
            wait_until(lambda: here.ask("GET", "key").value == b"value", "the key is here")
            there.ask("SET", "later", "too")
            wait_until(lambda: here.ask("GET", "later").value == b"too", "changes follow")
            here.ask("REPLICAOF", "NO", "ONE")
            here.ask("SET", "mine", "1")
            moved = here.raw("MIGRATE", "127.0.0.1", str(source.tls_port), "mine", "0", "5000")
            self.assertEqual(moved, b"+OK\r\n")
            self.assertEqual(there.ask("GET", "mine").value, b"1")

            file = self.certificates.path("dump.rdb")
            at = f"127.0.0.1:{server.tls_port}"
            self.program("export", "--rdb", file, "--from", at)
            here.ask("FLUSHALL")
            self.program("import", file, "--to", at)
            self.assertEqual(here.ask("GET", "later").value, b"too")

    def test_replicaof_and_migrate_verify_the_servers_name(self):
        self.certificates.make("server", "ca", extensions=["subjectAltName=DNS:localhost"])
        port = self.server().tls_port
        server = self.server("--tls-replication", "yes")
        with server.client() as client:
            def migrate(host):
                client.call("SET", "key", "value")
                return client.raw("MIGRATE", host, port, "key", 0, 5000, "REPLACE")

            self.assertIn(b"IOERR", migrate("127.0.0.1"))
            self.assertEqual(migrate("localhost"), b"+OK\r\n")
            client.call("REPLICAOF", "127.0.0.1", port)
            wait_until(lambda: "IP address mismatch" in server.output(), "the link is refused")
            client.call("CONFIG", "SET", "tls-replication-verify-name", "no")
            wait_until(lambda: client.ask("GET", "key").value == b"value", "the link is up")

    def program(self, *words, status=0):
        return self.run_quoris(status, *words, *self.certificates.cli_flags())

    def test_the_programs_verify_the_servers_name(self):
        self.certificates.make("server", "ca", extensions=["subjectAltName=DNS:localhost"])
        port = self.server().tls_port
        file = self.certificates.path("dump.rdb")
        export = ("export", "--rdb", file, "--overwrite", "--from")
        self.program(*export, f"localhost:{port}")
        files = [flag for flag in self.certificates.cli_flags() if flag != "--tls"]
        self.run_quoris(0, "backup", "--from", f"rediss://localhost:{port}", file + ".d", *files)
        at = f"127.0.0.1:{port}"
        self.assertIn("IP address mismatch", self.program(*export, at, status=1))
        self.assertIn("hostname mismatch", self.program(*export, at, "--sni", "other", status=1))
        self.assertIn("--no-verify-name", self.program("import", file, "--to", at, status=1))
        for flags in (["--sni", "localhost"], ["--no-verify-name"], ["--insecure"]):
            self.program("import", file, "--to", at, *flags)
        self.certificates.make("ca")  # the server's CA is no longer trusted
        said = self.program(*export, at, "--no-verify-name", status=1)
        self.assertIn("certificate verify failed", said)

    def test_import_ends_when_its_certificate_is_refused(self):
        self.certificates.make("stranger")
        self.certificates.make("unfit", "ca", extensions=["extendedKeyUsage=serverAuth"])
        file = self.certificates.path("dump.rdb")
        for protocol in ("TLSv1.2", "TLSv1.3"):
            at = f"127.0.0.1:{self.server('--tls-protocols', protocol).tls_port}"
            self.program("export", "--rdb", file, "--overwrite", "--from", at)
            for name in ("", "stranger", "unfit"):
                flags = self.certificates.cli_flags(name)
                said = self.run_quoris(1, "import", file, "--to", at, *flags)
                self.assertIn("--cert and --key", said, (protocol, name))

    def test_the_programs_send_names_but_no_addresses_as_sni(self):
        names = []
        context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
        context.load_cert_chain(self.certificates.path("server.crt"),
                                self.certificates.path("server.key"))
        context.sni_callback = lambda _connection, name, _context: names.append(name)
        with socket.create_server(("127.0.0.1", 0)) as listener:
            listener.settimeout(30)

            def shake_hands():
                with contextlib.suppress(OSError):
                    context.wrap_socket(listener.accept()[0], server_side=True).close()

            for host, *flags in (["localhost"], ["127.0.0.1"], ["127.0.0.1", "--sni", "other"]):
                thread = threading.Thread(target=shake_hands)
                thread.start()
                self.program("export", "--rdb", self.certificates.path("dump.rdb"), "--from",
                             f"{host}:{listener.getsockname()[1]}", *flags, status=1)
                thread.join()
        self.assertEqual(names, ["localhost", None, "other"])


class Nodes(Ends):
    def setUp(self):
        need_quoris()
        self.certificates = Certificates()
        self.addCleanup(self.certificates.remove)
        self.certificates.make("server", "ca")

    def test_a_cluster_speaks_it_and_goes_on_when_a_node_is_killed(self):
        cluster = self.cluster(3, "--tls-cluster", "yes", *self.certificates.settings("server"))
        with Client((cluster.nodes[0].host, cluster.nodes[0].cluster_port)) as plain:
            self.assertIn(b"this cluster port speaks TLS", plain.raw("PING"))
        counters = self.count(cluster)
        victim = cluster.sequencer()
        wait_until(lambda: sum(each.answers() for each in counters) > 500, "they count")
        victim.kill()
        before = sum(counter.answers() for counter in counters)
        wait_until(lambda: sum(each.answers() for each in counters) > before + 500, "they go on")
        victim.begin()
        cluster.wait_agreed(3)
        cluster.wait_settled()
        for counter in counters:
            counter.is_over.set()
            counter.join(10)
        for counter in counters:
            there = [int(value or 0) for value in cluster.up[0].ask("MGET", *counter.keys)]
            for told, found in zip(counter.answered.values(), there):
                self.assertGreaterEqual(found, told)  # one that got no answer may count, too

    def test_a_running_cluster_changes_to_it_without_a_stop(self):
        cluster = self.cluster(3, *self.certificates.settings("server"))
        counters = self.count(cluster)
        for node in cluster.nodes:
            self.assertEqual(node.ask("CONFIG", "SET", "tls-cluster", "yes"), "OK")
        for node in cluster.nodes:
            self.assertEqual(node.terminate(), 0)
            node.begin("--tls-cluster", "yes")
            cluster.wait_agreed(3)
            cluster.wait_settled()
        self.end_count(cluster, counters)

    def test_a_certificate_admits_no_remote_node_without_a_secret(self):
        cluster = self.networked_cluster()
        tls = ("--tls-cluster", "yes", *self.certificates.settings("server"))
        member, stranger = cluster.add(*tls), cluster.add(*tls)
        member.begin("--cluster-secret", "")
        stranger.begin("--cluster-secret", "none")
        cluster.wait(lambda: "has no cluster-secret" in stranger.output(), "it is refused", JOIN_S)
        cluster.wait_agreed(1, JOIN_S, among=[member])

    def test_rolling_restarts_alone_turn_it_on(self):
        cluster = self.cluster(3, *self.certificates.settings("server"))
        for accepts_plain in ("yes", "no"):
            for node in cluster.nodes:
                self.assertEqual(node.terminate(), 0)
                node.begin("--tls-cluster", "yes", "--tls-cluster-accept-plain", accepts_plain)
                cluster.wait_agreed(3)
                cluster.wait_settled()
        with Client((node.host, node.cluster_port)) as plain:
            self.assertIn(b"this cluster port speaks TLS", plain.raw("PING"))

    def test_a_standby_expects_its_sources_name_at_the_addresses_that_it_learns(self):
        self.certificates.make("server", "ca", extensions=["subjectAltName=DNS:localhost"])
        cluster, ports = self.cluster(), [steady_port() for _ in range(3)]
        for port in ports:
            cluster.add("--tls-port", str(port), *self.certificates.settings("server")).begin()
        cluster.wait_agreed(3, JOIN_S)
        cluster.wait_settled()
        standby = TlsServer(self.certificates, "--tls-replication", "yes")
        self.addCleanup(standby.stop)
        with standby.client() as client:
            def is_copied(key):
                return (cluster.nodes[1].ask("SET", key, "1") == "OK"
                        and client.ask("GET", key).value == b"1")

            client.call("REPLICAOF", "localhost", ports[0])
            cluster.wait(lambda: is_copied("before"), "the link is up", 30)
            cluster.nodes[0].kill()
            cluster.wait(lambda: is_copied("after"), "another node serves the link", 30)

    def test_without_a_plain_port_only_a_new_node_encrypts_all_links(self):
        switches = ("tls-cluster", "tls-http", "tls-sentinel", "tls-replication")

        def switches_at_start(node, port):
            socket_path = os.path.join(node.folder, "socket")
            node.client = lambda protocol=2: Client(socket_path, protocol)
            node.begin("--port", str(port), "--unixsocket", socket_path)
            values = wait_until(lambda: node.ask("CONFIG", "GET", *switches), "it answers")
            node.kill()
            return set(values.values())

        new, old = (self.cluster().add(
            "--tls-port", str(steady_port()), "--http-port", str(steady_port()), "--sentinel-port",
            str(steady_port()), *self.certificates.settings("server")) for _ in range(2))
        self.assertEqual([switches_at_start(new, 0) for _ in range(2)], [{"yes"}] * 2)
        self.assertEqual([switches_at_start(old, port) for port in (old.port, 0)], [{"no"}] * 2)
        self.assertIn("not encrypted: tls-replication, tls-cluster, tls-sentinel, tls-http",
                      old.output())

    def test_a_cluster_without_plain_ports_names_those_with_tls(self):
        cluster = self.cluster()
        ports = {}
        for name in ("n1", "n2", "n3"):
            ports[name] = steady_port()
            node = cluster.add("--port", "0", "--tls-port", str(ports[name]), "--tls-cluster",
                               "yes", *self.certificates.settings("server"))
            socket_path = os.path.join(node.folder, "socket")
            node.arguments += ["--unixsocket", socket_path]
            node.client = lambda protocol=2, path=socket_path: Client(path, protocol)
            node.begin()
        cluster.wait_agreed(3, JOIN_S)
        named = {shard[2][1] for shard in cluster.nodes[0].ask("CLUSTER", "SLOTS")}
        self.assertLessEqual(named, set(ports.values()))
        self.assertTrue(named)

    def test_clients_with_and_without_it_follow_the_ports_that_are_theirs(self):
        cluster = self.cluster(0, *AUTO_SPLIT)
        ports = {}
        for _ in range(3):
            port = steady_port()
            node = cluster.add("--tls-port", str(port), "--tls-auth-clients", "no",
                               "--cluster-client-mode", "slots",
                               *self.certificates.settings("server"))
            ports[node.port] = port
            node.begin()
        cluster.wait_agreed(3, JOIN_S)
        cluster.wait_settled()
        for speaks_tls in (False, True):
            wanted = set(ports.values() if speaks_tls else ports)

            def client():
                return redis.RedisCluster(
                    host="127.0.0.1", port=min(wanted), ssl=speaks_tls,
                    **({"ssl_ca_certs": self.certificates.path("ca.crt"),
                        "ssl_check_hostname": False} if speaks_tls else {}))

            def told():
                with contextlib.closing(client()) as each:
                    return {node.port for node in each.get_nodes()}

            cluster.wait(lambda wanted=wanted: told() == wanted, "all are known by these ports",
                         JOIN_S)
            with contextlib.closing(client()) as each:
                for number in range(50):
                    each.set(f"key{number}", number)
                    self.assertEqual(each.get(f"key{number}"), str(number).encode())


if __name__ == "__main__":
    unittest.main()

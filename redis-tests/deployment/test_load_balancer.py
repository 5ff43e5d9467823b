"""What a load balancer or an orchestrator sees: draining, health checks during a busy script, and
mapped ports."""

import concurrent.futures
import contextlib
import http.client
import json
import ssl
import threading
import unittest

from support.cluster import JOIN_S, RETURN_S, ClusterTest, steady_port
from support.fixtures.tls import TlsTest
from support.fixtures.tls import setUpModule  # noqa: F401
from support.harness import start_quoris, wait_until
from support.http_client import Http
from support.resp import Closed

CHECK_INTERVAL_S = 0.25


def get(port, path, **headers):
    web = Http(port)
    with contextlib.closing(web.connection):
        return web.ask("GET", path, headers=headers)


def status_of(port, path):
    with contextlib.suppress(OSError, http.client.HTTPException):
        return get(port, path)[0]
    return None


def is_ready(port):
    return status_of(port, "/health/ready") == 200


def master_port(node):
    return int(node.ask("SENTINEL", "GET-MASTER-ADDR-BY-NAME", "mymaster")[1])


class OneNode(unittest.TestCase):
    def start(self, *arguments):
        self.port = steady_port()
        self.server = start_quoris("--http-port", str(self.port), *arguments)
        self.addCleanup(self.server.stop)
        self.addCleanup(self.server.kill)

    def test_a_drain_serves_new_clients_and_can_be_aborted_or_cut_short(self):
        self.start("--shutdown-drain-time", "600000")
        for word in ("ABORT", "NOW"):
            wait_until(lambda: is_ready(self.port), "it is ready")
            self.assertEqual(get(self.port, "/health/ready?drain=404")[0], 200)
            self.server.process.terminate()
            wait_until(lambda: get(self.port, "/health/ready")[0] == 503, "it is not ready")
            self.assertEqual(get(self.port, "/health/ready?drain=404")[0], 404)
            with self.server.client() as client:
                self.assertEqual(client.raw("SET", "key", word), b"+OK\r\n")
                with contextlib.suppress(Closed):
                    client.call("SHUTDOWN", word)
        self.assertEqual(self.server.process.wait(30), 0)

    def test_a_bearer_password_may_contain_a_colon(self):
        def status(token):
            return get(self.port, "/metrics", Authorization="Bearer " + token)[0]

        self.start("--user", "ann", "on", ">x:y", "+@all")
        self.assertEqual(status("nobody:x"), 401)
        with self.server.client() as client:
            client.call("CONFIG", "SET", "requirepass", "a:b")
        for token in ("a:b", "default:a:b", ":a:b", "ann:x:y"):
            self.assertEqual(status(token), 200, token)
        for token in ("a:c", "b", "ann:a:b"):
            self.assertEqual(status(token), 401, token)


class BusyScript(TlsTest, ClusterTest):
    def check_http(self, port):
        """The script itself arrives by HTTP, and so does SCRIPT KILL."""
        runner, web = Http(port), Http(port)
        self.addCleanup(runner.connection.close)
        self.addCleanup(web.connection.close)
        wait_until(lambda: is_ready(port), "it is ready")
        with concurrent.futures.ThreadPoolExecutor() as pool:
            script = pool.submit(runner.command, "EVAL", "while true do end", 1, "key")
            wait_until(lambda: b"script is busy" in get(port, "/health/ready")[1], "it is busy")
            self.assertEqual(get(port, "/health/ready")[0], 503)
            self.assertEqual(get(port, "/health/ready?drain=404")[0], 404)
            self.assertEqual(get(port, "/health/live")[0], 200)
            self.assertIn(b"# TYPE quoris_", web.ask("GET", "/metrics")[1])
            self.assertEqual(web.ask("GET", "/admin/status")[0], 200)
            self.assertEqual(json.loads(web.ask("PUT", "/keys/a", "1")[1])["error"]["code"], "BUSY")
            context = ssl.create_default_context(cafile=self.certificates.path("ca.crt"))
            secure = http.client.HTTPSConnection("127.0.0.1", port, context=context, timeout=30)
            self.addCleanup(secure.close)
            secure.request("GET", "/metrics")
            self.assertEqual(secure.getresponse().status, 200)
            self.assertEqual(web.command("SCRIPT", "KILL")[0], 200)
            self.assertIn("killed", str(script.result()))
        self.assertEqual(web.ask("GET", "/keys/a")[0], 404)

    def flags(self, port):
        return ["--http-port", str(port), "--busy-reply-threshold", "20",
                "--tls-auth-clients", "no"]

    def test_a_standalone_node_answers(self):
        port = steady_port()
        self.server(*self.flags(port))
        self.check_http(port)

    def test_monitoring_does_not_wait_for_the_busy_reply_threshold(self):
        port = steady_port()
        server = self.server(*self.flags(port), "--busy-reply-threshold", "600000")
        web, writer = Http(port), Http(port)
        self.addCleanup(web.connection.close)
        self.addCleanup(writer.connection.close)
        with server.client() as runner, concurrent.futures.ThreadPoolExecutor() as pool:
            runner.send("EVAL", "local began = redis.call('TIME')[1] "
                        "while redis.call('TIME')[1] - began < 4 do end", 0)
            wait_until(lambda: b"script is busy" in get(port, "/health/ready")[1], "it is busy")
            write = pool.submit(writer.ask, "PUT", "/keys/a", "1")
            self.assertEqual(get(port, "/health/live")[0], 200)
            self.assertIn(b"# TYPE quoris_", web.ask("GET", "/metrics")[1])
            self.assertEqual(web.ask("GET", "/admin/status")[0], 200)
            self.assertIn(b"script is busy", get(port, "/health/ready")[1])
            self.assertLess(write.result()[0], 300)  # it has waited, and got no BUSY

    def test_a_cluster_node_answers(self):
        port = steady_port()
        self.cluster(1, "--bootstrap-expect", "1", *self.flags(port),
                     *self.certificates.settings("server"))
        self.check_http(port)


class InACluster(ClusterTest):
    def test_a_mapped_port_is_announced_but_not_listened_on(self):
        nodes = self.cluster()
        node = nodes.add("--bootstrap-expect", "1")
        for flags, port in ((["--cluster-announce-port", "7777"], 7777), ([], node.port)):
            node.begin(*flags, bare=not flags)
            nodes.wait(lambda port=port: f":{port}@" in str(node.ask("CLUSTER", "NODES")),
                       "the port is announced", RETURN_S)
            node.terminate()

    def test_a_node_that_cannot_serve_lets_the_balancer_close_its_connections(self):
        nodes, port = self.cluster(), steady_port()
        nodes.add("--http-port", str(port), "--bootstrap-expect", "3").begin()
        wait_until(lambda: status_of(port, "/health/live") == 200, "it answers")
        self.assertEqual(get(port, "/health/ready?drain=404")[0], 503)

    def drain_master(self, master, successor):
        master.call("CONFIG", "SET", "shutdown-drain-time", 600_000)
        with successor.client() as subscriber:
            subscriber.ask("SUBSCRIBE", "+switch-master")
            master.process.terminate()
            event = subscriber.read().plain()[2]
        self.assertEqual(int(event.split()[-1]), successor.port)

    def test_a_draining_master_avoids_a_degraded_successor_and_keeps_its_clients(self):
        nodes = self.cluster(0, "--partitions", "16")
        master, slow, healthy = (nodes.add() for _ in range(3))
        for count, node in enumerate(nodes.nodes, 1):
            node.begin()
            nodes.wait_agreed(count, JOIN_S)
        nodes.wait_settled()
        slow.call("FAULT", "DELAY", 100)
        nodes.wait(lambda: "slow" in [member["degraded"] for member in master.members().values()],
                   "it is degraded", 30)
        slow.call("FAULT", "DELAY", 0)  # the mark outlasts the fault
        self.assertEqual(master_port(master), master.port)
        with master.client() as library:
            library.call("CLIENT", "SETINFO", "LIB-NAME", "redis-py")
            self.drain_master(master, healthy)
            library.call("BLPOP", "empty", 1)  # spans two checks for clients that have to leave
            self.assertEqual(library.call("INCR", "counter"), 1)

    def test_a_rolling_restart_shows_no_error(self):
        """With default settings. Like a load balancer, the client connects to the nodes that passed
        their last health check."""
        nodes = self.cluster()
        ports = {nodes.add("--http-port", str(port)): port
                 for port in [steady_port() for _ in range(3)]}
        for node in ports:
            node.begin()
        passed, done = dict.fromkeys(ports, 0), threading.Event()

        def balance():
            count = 0
            while not done.is_set():
                for node, port in ports.items():
                    passed[node] = passed[node] + 1 if is_ready(port) else 0
                done.wait(CHECK_INTERVAL_S)
                for node in filter(passed.get, ports):
                    count += 1
                    self.assertEqual(node.reply("INCR", "counter"), f":{count}\r\n")

        with concurrent.futures.ThreadPoolExecutor() as pool, contextlib.ExitStack() as stack:
            stack.callback(done.set)
            balancer = pool.submit(balance)
            for node in ports:
                wait_until(lambda: balancer.done() or min(passed.values()) > 8, "all are ready", 60)
                node.process.terminate()
                self.assertEqual(node.wait_for_the_end(30), 0)
                self.assertIn("draining for 7000 ms", node.output())
                node.begin()
        balancer.result()


del ClusterTest

if __name__ == "__main__":
    unittest.main()

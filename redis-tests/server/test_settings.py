"""How a server is started and stopped: flags, config file, environment, logs, bad starts."""

import grp
import os
import shutil
import signal
import socket
import subprocess
import tempfile
import time
import unittest

from support.harness import (PEERS, QUORIS, ROOT, ServerTest, clean_environment, free_port,
                             need_quoris, quoris_is_oracle, start_oracle, start_quoris, wait_until)
from support.peers import peers
from support.resp import Client

RUN_DEADLINE_S = 20
AS_NOBODY = {"user": 65534, "group": 65534, "extra_groups": []}


def huge_pages(pid):
    """"1" if the kernel may give the process transparent huge pages; None: it doesn't say."""
    with open(f"/proc/{pid}/status", encoding="utf-8") as file:
        return next((line.split()[1] for line in file if line.startswith("THP_enabled:")), None)


@unittest.skipIf(quoris_is_oracle(), "redis-server takes its settings otherwise")
class Settings(unittest.TestCase):
    def setUp(self):
        need_quoris()
        self.folder = tempfile.TemporaryDirectory(prefix="quoris-settings-")
        self.addCleanup(self.folder.cleanup)

    def as_nobody(self):
        """Options of Popen. That user runs a copy, because the clone may be in root's home."""
        folder = self.enterContext(tempfile.TemporaryDirectory(prefix="quoris-settings-"))
        program = shutil.copy(QUORIS, folder)
        for path in (folder, program):
            os.chmod(path, 0o755)
        return {**AS_NOBODY, "executable": program}

    def file(self, name, text):
        path = os.path.join(self.folder.name, name)
        with open(path, "w", encoding="utf-8") as file:
            file.write(text)
        return path

    def start(self, *arguments, **environment):
        server = start_quoris(*arguments, environment=environment)
        self.addCleanup(server.stop)
        return server

    def setting(self, server, name):
        with server.client() as client:
            return client.call("CONFIG", "GET", name)[1].decode()

    def run_to_end(self, *arguments, **environment):
        """A start that should fail: exit status and standard error."""
        done = subprocess.run([QUORIS, *arguments], cwd=self.folder.name, capture_output=True,
                              env={**clean_environment(), **environment}, text=True,
                              stdin=subprocess.DEVNULL, timeout=RUN_DEADLINE_S, check=False)
        return done.returncode, done.stdout + done.stderr

    def assert_start_fails(self, text, *arguments, **environment):
        status, output = self.run_to_end(*arguments, **environment)
        self.assertEqual(status, 1, output)
        self.assertIn(text, output)

    def test_flags_as_redis_takes_them(self):
        server = self.start("--maxmemory", "100mb", "--save", "3600", "1", "300", "100",
                            "--timeout=7")
        self.assertEqual(self.setting(server, "maxmemory"), str(100 << 20))
        self.assertEqual(self.setting(server, "save"), "3600 1 300 100")
        self.assertEqual(self.setting(server, "timeout"), "7")

    def test_dir_is_another_name_of_data_dir(self):
        server = self.start("--data-dir", self.folder.name)
        self.assertEqual(os.path.realpath(self.setting(server, "dir")),
                         os.path.realpath(self.folder.name))

    def client_of(self, process, port):
        """A client of a server that was just started, once it answers."""
        self.addCleanup(process.wait)
        self.addCleanup(process.kill)

        def connect():
            self.assertIsNone(process.poll(), "the server has ended")
            try:
                return Client(("127.0.0.1", port))
            except OSError:
                return None

        client = wait_until(connect, "the server answers")
        self.addCleanup(client.close)
        client.ask("PING")  # a connection is made before the server listens at all its addresses
        return client

    def start_with_file(self, path, *arguments, **environment):
        """The file stands first on the command line, so the harness's own flags follow it."""
        port = free_port()
        process = subprocess.Popen([QUORIS, path, "--port", str(port), *arguments],
                                   cwd=self.folder.name, stdout=subprocess.DEVNULL,
                                   stderr=subprocess.DEVNULL,
                                   env={**clean_environment(), **environment})
        return self.client_of(process, port)

    def test_flag_over_environment_over_file(self):
        path = self.file("quoris.conf", "# a comment\ntimeout 1\nmaxclients 111\n"
                         'hz 20\nrequirepass "with space"\n')
        client = self.start_with_file(path, "--timeout", "3", QUORIS_TIMEOUT="2", QUORIS_HZ="30")
        self.assertTrue(client.ask("PING").is_error)
        self.assertEqual(client.call("AUTH", "with space"), b"OK")
        for name, value in (("timeout", b"3"), ("hz", b"30"), ("maxclients", b"111")):
            self.assertEqual(client.call("CONFIG", "GET", name)[1], value, name)

    def test_config_rewrite_keeps_the_file_and_writes_what_was_set(self):
        path = self.file("quoris.conf", "# my comment\ntimeout 1\n")
        client = self.start_with_file(path)
        client.call("CONFIG", "SET", "timeout", "9", "slowlog-max-len", "77")
        self.assertEqual(client.call("CONFIG", "REWRITE"), b"OK")
        with open(path, encoding="utf-8") as file:
            lines = file.read().splitlines()
        self.assertIn("# my comment", lines)
        self.assertIn("timeout 9", lines)
        self.assertIn("slowlog-max-len 77", lines)
        self.assertNotIn("timeout 1", lines)

    def test_systemd_is_told_when_the_server_serves_and_when_it_stops(self):
        starts = [start_quoris] + ([start_oracle] if os.path.exists(PEERS) else [])
        for number, start in enumerate(starts):
            path = os.path.join(self.folder.name, f"notify{number}")
            with socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM) as manager:
                manager.bind(path)
                manager.settimeout(RUN_DEADLINE_S)

                def told(news):
                    end = time.monotonic() + RUN_DEADLINE_S
                    while news not in (lines := manager.recv(1000).splitlines()):
                        self.assertLess(time.monotonic(), end, f"{news} isn't said")
                    return lines

                server = start("--supervised", "systemd",
                               environment={"NOTIFY_SOCKET": path, "WATCHDOG_USEC": "200000"})
                self.addCleanup(server.stop)
                told(b"READY=1")
                if start is start_quoris:  # Redis knows no watchdog
                    told(b"WATCHDOG=1")
                with server.client() as client:
                    self.assertIn(b"process_supervised:systemd", client.call("INFO", "server"))
                if start is start_quoris:  # nor reloads
                    before_us = time.monotonic_ns() // 1000
                    server.process.send_signal(signal.SIGHUP)
                    moment = told(b"RELOADING=1")[1]
                    self.assertRegex(moment, rb"^MONOTONIC_USEC=\d+$")
                    self.assertGreaterEqual(int(moment.partition(b"=")[2]), before_us)
                    told(b"READY=1")
                server.process.send_signal(signal.SIGTERM)
                told(b"STOPPING=1")

    def test_a_bad_flag(self):
        self.assert_start_fails("nosuch", "--nosuch", "1")
        self.assert_start_fails("port", "--port", "abc")
        self.assert_start_fails("port", "--port", "70000")
        self.assert_start_fails("port", "--port")
        self.assert_start_fails("maxmemory-policy", "--maxmemory-policy", "foo")

    def test_a_bad_environment(self):
        self.assert_start_fails("QUORIS_PORT", QUORIS_PORT="abc")
        self.assert_start_fails("did you mean QUORIS_REQUIREPASS?", QUORIS_REQUIRE_PASS="1")

    def test_a_kubernetes_service_called_quoris(self):
        server = self.start(QUORIS_SERVICE_HOST="10.0.0.11", QUORIS_PORT="tcp://10.0.0.11:6379",
                            QUORIS_PORT_6379_TCP_ADDR="10.0.0.11", QUORIS_VERSION="0.1.0")
        self.assertNotIn("QUORIS_", server.output())

    def test_a_bad_file_is_named_with_its_line(self):
        path = self.file("bad.conf", "timeout 1\n\nnosuch 2\n")
        self.assert_start_fails("bad.conf:3", path)
        self.assert_start_fails("nosuch", path)
        self.assert_start_fails("no-file.conf", "no-file.conf")

    def test_all_that_is_wrong_is_told_at_once(self):
        path = self.file(
            "bad.conf", "socket-mark-id 4\nport x\nprot 1\nlogfile 'a\ntimeout 5\n")
        status, output = self.run_to_end(path, "--frobnicate", "1", "--hz", "fast",
                                         QUORIS_TIMEOUT="x")
        self.assertEqual(status, 1, output)
        lines = output.splitlines()
        for line, text in zip(lines, (
                "bad.conf:1: socket-mark-id: Redis has this setting, Quoris doesn't",
                "bad.conf:2: port x: ", "bad.conf:3: prot: there is no such setting; did you mean",
                "bad.conf:4: a quote is not closed", "QUORIS_TIMEOUT x: ",
                "--frobnicate: there is no such flag", "--hz fast: ", "quoris docs settings")):
            self.assertTrue(line.startswith("quoris: "), line)
            self.assertIn(text, line)
        self.assertEqual(len(lines), 8, output)

    def test_every_name_of_redis_is_known_as_such(self):
        oracle = start_oracle()
        self.addCleanup(oracle.stop)
        with oracle.client() as client:
            names = [name.decode() for name in client.call("CONFIG", "GET", "*")[::2]]
        path = self.file("all.conf", "".join(f"{name}\n" for name in names))
        status, output = self.run_to_end(path)
        self.assertEqual(status, 1)
        self.assertGreater(len(names), 150)
        lines = output.splitlines()
        self.assertEqual(len(lines), len(names) + 1)
        for name, line in zip(names, lines):
            self.assertRegex(line, f": {name}: (a value is missing|Redis has this setting)")

    def test_the_default_settings_of_valkey_and_redis_8_are_accepted(self):
        for peer in (each for each in peers() if each.version >= (8, 0)):
            server = peer.start()
            self.addCleanup(server.stop)
            with server.client(3) as client:
                values = client.call("CONFIG", "GET", "*")
            lines = [f'{name.decode()} "{value.decode()}"' for name, value in values.items()]
            status, output = self.run_to_end("check-config", self.file("all", "\n".join(lines)))
            self.assertEqual(status, 0, f"{peer}: {output}")

    def test_the_unix_socket_gets_its_group(self):
        group = grp.getgrgid(AS_NOBODY["group"] if os.geteuid() == 0 else os.getegid())
        path = os.path.join(self.folder.name, "socket")
        self.assert_start_fails("there is no group no-such", "--port", "0", "--unixsocket", path,
                                "--unixsocketgroup", "no-such")
        self.start("--unixsocket", path, "--unixsocketgroup", group.gr_name)
        self.assertEqual(os.stat(path).st_gid, group.gr_gid)

    def test_a_secret_from_a_file_and_a_share_of_the_memory(self):
        server = self.start(QUORIS_PRIMARYAUTH_FILE=self.file("secret", "\ufeffhush\r\n"),
                            QUORIS_MAXMEMORY="50%")
        self.assertEqual(self.setting(server, "masterauth"), "hush")
        memory = os.sysconf("SC_PHYS_PAGES") * os.sysconf("SC_PAGE_SIZE")
        self.assertIn(int(self.setting(server, "maxmemory")), range(1 << 20, memory // 2 + 1))

    def test_io_threads_points_to_several_nodes(self):
        for threads in (1, 4):
            path = self.file("threads.conf", f"io-threads {threads}")
            status, output = self.run_to_end("check-config", path)
            self.assertEqual((status, "Several nodes per host" in output), (0, threads > 1), output)
        server = start_quoris("--io-threads", "4")
        self.addCleanup(server.stop)
        self.assertIn("Several nodes per host", server.output())
        with server.client() as client:
            self.assertRegex(client.raw("CONFIG", "SET", "io-threads", "4"),
                             b"^-ERR .*can't set immutable config: .*Several nodes per host")

    def test_debians_redis_conf_starts_in_the_foreground(self):
        path = os.path.join(PEERS, "../root/etc/redis/redis.conf")
        if not os.path.exists(path):
            self.skipTest("no redis.conf below build/peers: run scripts/peers")
        status, output = self.run_to_end("check-config", path)
        self.assertEqual(status, 1)
        self.assertIn("settings that have no effect in Quoris: always-show-logo, ", output)
        self.assertRegex(output, r"redis\.conf:\d+: daemonize yes: only 'no' is supported")
        self.assertEqual(len(output.splitlines()), 3)
        client = self.start_with_file(path, "--daemonize", "no", "--dir",
                                      self.folder.name, "--logfile", "", "--pidfile", "")
        self.assertEqual(client.call("CONFIG", "GET", "databases")[1], b"16")

    def test_a_check_names_implausible_values(self):
        for flags, wanted, said in (
                ("--announce-host 0.0.0.0", 1, "is a wildcard"),
                ("--announce-host ::", 1, "is a wildcard"),
                ("--announce-host 127.0.0.1:6379", 1, "includes a port"),
                ("--announce-host ::1 --memory-limit 1gb --maxmemory 90%", 0, "^# The settings"),
                ("--replication-factor 3", 1, "would be standalone"),
                ("--memory-limit 1gb --maxmemory 100%", 0, "warning: maxmemory .* is above"),
                ("--memory-limit 512", 0, "warning: memory-limit is only 512 bytes"),
                ("--memory-limit 1gb --maxmemory 2gb", 0, "warning: maxmemory .* is above")):
            status, output = self.run_to_end("check-config", *flags.split())
            self.assertEqual(status, wanted, output)
            self.assertRegex(output, said)

    def test_a_check_of_the_settings_starts_nothing(self):
        path = self.file("good.conf", "timeout 5\nrequirepass hush\nrdbcompression yes\n")
        status, output = self.run_to_end("check-config", path, "--hz", "20", QUORIS_PORT="7001")
        self.assertEqual(status, 0, output)
        for line in ("timeout 5", "hz 20", "port 7001", "# requirepass is given"):
            self.assertIn(line, output.splitlines())
        self.assertIn("no effect in Quoris: rdbcompression", output)
        self.assertNotIn("hush", output)
        status, output = self.run_to_end("check-config", self.file("bad.conf", "prot 1\n"))
        self.assertEqual(status, 1)
        self.assertIn("bad.conf:1: prot", output)
        for name in ("logfile", "unixsocket"):
            status, output = self.run_to_end("check-config", f"--{name}", "none/file")
            self.assertEqual(status, 1)
            self.assertIn(f"{name} none/file: there is no directory none", output)
        self.assertEqual(sorted(os.listdir(self.folder.name)), ["bad.conf", "good.conf"])

    def test_files_that_a_pattern_names_are_included(self):
        os.mkdir(os.path.join(self.folder.name, "conf.d"))
        self.file("conf.d/20.conf", "timeout 20\n")
        self.file("conf.d/10.conf", "timeout 10\nhz 11\n")
        path = self.file("q.conf", f"include {self.folder.name}/conf.d/*.conf\n"
                         f"include {self.folder.name}/none/*.conf\n")
        more = self.file("more.conf", "slowlog-max-len 7\n")
        client = self.start_with_file(path, "--include", more)
        for name, value in (("timeout", b"20"), ("hz", b"11"), ("slowlog-max-len", b"7")):
            self.assertEqual(client.call("CONFIG", "GET", name)[1], value, name)

    def test_a_silence_that_the_kernel_has_no_number_for(self):
        server = self.start("--tcp-keepalive", "40000")
        self.assertEqual(self.setting(server, "tcp-keepalive"), "40000")

    def test_a_directory_that_is_not_written_where_nothing_is_kept(self):
        folder = os.path.join(self.folder.name, "read-only")
        os.mkdir(folder, 0o555)
        port = free_port()
        process = subprocess.Popen(
            [QUORIS, "--port", str(port), "--bind", "127.0.0.1", "--dir", folder, "--save", '""',
             "--appendonly", "no"], cwd="/", stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL,
            env=clean_environment(), **(self.as_nobody() if os.getuid() == 0 else {}))
        client = self.client_of(process, port)
        self.assertEqual(client.call("SET", "a", "1"), b"OK")
        for setting in (("appendonly", "yes"), ("save", "60 1")):
            self.assertIn(b"the data directory can't be written",
                          client.ask("CONFIG", "SET", *setting).value)
        self.assertTrue(client.ask("SAVE").is_error)
        self.assertEqual(client.call("CONFIG", "SET", "loglevel", "debug"), b"OK")

    def test_a_number_is_no_config_file(self):
        self.assert_start_fails("config file 7311: ", "7311")
        self.assert_start_fails("--port 7311", "7311")

    def test_a_memory_size_that_no_machine_has(self):
        self.assert_start_fails("--maxmemory 17179869184gb: argument must be between 0 and",
                                "--maxmemory", "17179869184gb")

    def test_a_port_in_use(self):
        pidfile = self.file("other.pid", "1\n")
        with socket.socket() as taken:
            taken.bind(("127.0.0.1", 0))
            taken.listen()
            port = str(taken.getsockname()[1])
            self.assert_start_fails(port, "--port", port, "--bind", "127.0.0.1", "--pidfile",
                                    pidfile)
        self.assertEqual(os.listdir(self.folder.name), ["other.pid"])
        with open(pidfile, encoding="utf-8") as file:
            self.assertEqual(file.read(), "1\n")

    def test_a_directory_that_is_missing(self):
        missing = os.path.join(self.folder.name, "none")
        port = str(free_port())
        self.assert_start_fails(f"there is no directory {missing}", "--port", port, "--logfile",
                                f"{missing}/quoris.log")
        self.assertEqual(os.listdir(self.folder.name), [])
        server = self.start("--pidfile", f"{missing}/quoris.pid")
        self.assertIn(f"cannot create the pid file {missing}/quoris.pid", server.output())

    def test_the_pidfile_of_a_later_server_stays(self):
        pidfile = os.path.join(self.folder.name, "quoris.pid")
        first = self.start("--pidfile", pidfile)
        second = self.start("--pidfile", pidfile)
        self.assertEqual(first.stop(), 0)
        with open(pidfile, encoding="utf-8") as file:
            self.assertEqual(int(file.read()), second.pid)
        self.assertEqual(second.stop(), 0)
        self.assertFalse(os.path.exists(pidfile))

    def test_paths_are_absolute_from_the_start_on(self):
        path = self.file("quoris.conf", "dir ./data/.\nlogfile ./quoris.log\n")
        client = self.start_with_file(path, "--pidfile", "quoris.pid")
        folder = os.path.realpath(self.folder.name)
        wanted = {"dir": f"{folder}/data", "logfile": f"{folder}/quoris.log",
                  "pidfile": f"{folder}/quoris.pid"}
        for name, value in wanted.items():
            self.assertEqual(client.call("CONFIG", "GET", name)[1].decode(), value)
        self.assertEqual(client.call("CONFIG", "REWRITE"), b"OK")
        with open(path, encoding="utf-8") as file:
            lines = file.read().splitlines()
        for name, value in wanted.items():
            self.assertIn(f'{name} "{value}"', lines)

    def test_sixteen_addresses_and_as_many_clients_as_the_limit_allows(self):
        addresses = [f"127.0.0.{last}" for last in range(1, 17)]
        process, port = self.start_with_open_files(256, "--bind", *addresses)
        clients = []
        self.addCleanup(lambda: [client.close() for client in clients])
        with Client(("127.0.0.16", port)) as client:
            most = int(client.call("CONFIG", "GET", "maxclients")[1])
            for _ in range(most - 1):
                clients.append(Client(("127.0.0.9", port)))
                self.assertEqual(clients[-1].call("PING"), b"PONG")
            other = free_port()
            self.assertEqual(client.call("CONFIG", "SET", "port", other), b"OK")
            self.assertEqual(client.call("CONFIG", "GET", "port")[1].decode(), str(other))
        self.assertIsNone(process.poll())

    def test_help_and_version(self):
        status, output = self.run_to_end("--help")
        self.assertEqual(status, 0)
        self.assertIn("--port", output)
        status, output = self.run_to_end("--version")
        self.assertEqual(status, 0)
        self.assertIn("quoris", output.lower())

    def test_pages_of_the_docs_are_current(self):
        for name in ("commands.md", "settings.md", "conditions.md", "alerts.yaml"):
            page = name.partition(".")[0]
            status, output = self.run_to_end("docs", page)
            self.assertEqual(status, 0)
            with open(os.path.join(ROOT, "docs", name), encoding="utf-8") as file:
                self.assertEqual(file.read(), output, f"quoris docs {page} > docs/{name}")

    def test_unix_socket(self):
        path = os.path.join(self.folder.name, "quoris.sock")
        server = self.start("--unixsocket", path, "--unixsocketperm", "700")
        self.assertEqual(os.stat(path).st_mode & 0o777, 0o700)
        with Client(path) as client:
            self.assertEqual(client.call("PING"), b"PONG")
            self.assertIn(path.encode(), client.call("CLIENT", "INFO"))
        self.assertEqual(server.stop(), 0)
        self.assertFalse(os.path.exists(path))

    def test_pidfile_and_logfile(self):
        pidfile = os.path.join(self.folder.name, "quoris.pid")
        logfile = os.path.join(self.folder.name, "quoris.log")
        server = self.start("--pidfile", pidfile, "--logfile", logfile)
        with open(pidfile, encoding="utf-8") as file:
            self.assertEqual(int(file.read()), server.pid)
        self.assertEqual(server.stop(), 0)
        self.assertFalse(os.path.exists(pidfile))
        with open(logfile, encoding="utf-8") as file:
            log = file.read()
        self.assertIn(str(server.port), log)
        self.assertIn("SIGTERM", log)

    def test_clients_write_no_lines_of_their_own_into_the_log(self):
        server = self.start()
        with server.client() as client:
            text = b"first\r\n1 notice  second \x1b[31m\xff caf\xc3\xa9"
            client.call("EVAL", "redis.log(redis.LOG_WARNING, ARGV[1])", 0, text)
        self.assertIn(r"warning first\r\n1 notice  second \x1b[31m\xff café", server.output())

    def test_syslog(self):
        devices = os.path.join(self.folder.name, "dev")  # with a logger's socket: /dev in a mount
        os.mkdir(devices)                                # namespace
        for name in ("null", "urandom"):
            open(os.path.join(devices, name), "w", encoding="utf-8").close()
        binds = [f"mount --bind /dev/{name} {devices}/{name}" for name in ("null", "urandom")]
        script = " && ".join([*binds, f"mount --rbind {devices} /dev", 'exec "$@"'])
        enter = ["unshare", "--mount", "sh", "-c", script, "sh"]
        if subprocess.run([*enter, "true"], capture_output=True, check=False).returncode != 0:
            self.skipTest("mount namespaces are not allowed here")
        with socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM) as logger:
            logger.bind(os.path.join(devices, "log"))
            logger.settimeout(RUN_DEADLINE_S)
            server = subprocess.Popen(
                [*enter, QUORIS, "--port", "0", "--unixsocket", "socket", "--syslog-enabled", "yes",
                 "--syslog-ident", "store", "--syslog-facility", "local3"],
                cwd=self.folder.name, stdout=subprocess.DEVNULL, env=clean_environment())
            self.addCleanup(server.wait)
            self.addCleanup(server.terminate)
            line = logger.recv(4096).decode()
        # Facility 19, priority 5: a notice. The process is the server, as exec keeps its number.
        self.assertRegex(line, rf"^<{19 * 8 + 5}>.* store\[{server.pid}\]: quoris ")

    def test_the_start_says_version_port_mode_and_directory(self):
        server = self.start()
        output = server.output()
        for text in ("quoris", str(server.port), "standalone", server.folder):
            self.assertIn(text, output)
        self.assertLess(len(output.splitlines()), 12)

    def test_settings_of_a_cluster_are_refused_by_a_standalone_node(self):
        self.assert_start_fails("would be standalone, but has settings of a cluster: "
                                "cluster-secret, replication-factor. Set cluster-port",
                                "--cluster-secret", "c", "--replication-factor", "3")
        self.start("--node-id", "n", "--sentinel-port", "0")

    def test_sigterm_sigint_and_shutdown_stop_cleanly(self):
        for end in (lambda server: server.process.send_signal(signal.SIGTERM),
                    lambda server: server.process.send_signal(signal.SIGINT),
                    lambda server: server.client().send("SHUTDOWN"),
                    lambda server: server.client().send("SHUTDOWN", "NOSAVE", "NOW")):
            server = self.start()
            with server.client() as client:
                client.call("SET", "a", "1")
                end(server)
                self.assertEqual(client.read_to_end(), b"")
            self.assertEqual(server.process.wait(RUN_DEADLINE_S), 0)

    def test_a_signal_works_again_after_an_aborted_stop(self):
        server = self.start("--shutdown-drain-time", "600000")
        server.process.send_signal(signal.SIGTERM)
        with server.client() as client:
            wait_until(lambda: not client.ask("SHUTDOWN", "ABORT").is_error, "the stop is aborted")
            client.call("CONFIG", "SET", "shutdown-drain-time", "0")
        server.process.send_signal(signal.SIGTERM)
        self.assertEqual(server.process.wait(RUN_DEADLINE_S), 0)

    def test_a_log_file_that_was_moved_away(self):
        logfile = os.path.join(self.folder.name, "quoris.log")
        server = self.start("--logfile", logfile)
        os.rename(logfile, logfile + ".1")
        server.process.send_signal(signal.SIGHUP)
        wait_until(lambda: os.path.exists(logfile) and os.path.getsize(logfile) > 0,
                   "there is a new log file")
        self.assertEqual(server.stop(), 0)

    def test_port_and_bind_change_while_running(self):
        server = self.start()
        port = free_port()
        with server.client() as client:
            self.assertEqual(client.call("CONFIG", "SET", "port", port), b"OK")
            self.assertEqual(client.call("PING"), b"PONG")
        with self.assertRaises(OSError):
            server.client()
        with Client(("127.0.0.1", port)) as client:
            self.assertEqual(client.call("PING"), b"PONG")

    def test_a_port_takes_the_number_of_one_that_closes(self):
        server = self.start()
        port = free_port()
        with server.client() as client:
            self.assertEqual(client.call("CONFIG", "SET", "http-port", port), b"OK")
            self.assertEqual(client.call("CONFIG", "SET", "http-port", 0, "port", port), b"OK")
        with Client(("127.0.0.1", port)) as client:
            self.assertEqual(client.call("PING"), b"PONG")

    def test_a_port_or_address_that_cannot_be_had_changes_nothing(self):
        server = self.start()
        with socket.socket() as taken, server.client() as client:
            taken.bind(("127.0.0.1", 0))
            taken.listen()
            reply = client.ask("CONFIG", "SET", "timeout", "77", "port", taken.getsockname()[1])
            self.assertTrue(reply.is_error)
            self.assertIn(b"Unable to listen on this port", reply.value)
            reply = client.ask("CONFIG", "SET", "http-port", taken.getsockname()[1])
            self.assertIn(b"Unable to listen on this port", reply.value)
            self.assertTrue(client.ask("CONFIG", "SET", "bind", "nosuch.host.invalid").is_error)
            for name, value in (("timeout", "0"), ("port", str(server.port)),
                                ("bind", "127.0.0.1")):
                self.assertEqual(client.call("CONFIG", "GET", name)[1].decode(), value)
        with server.client() as client:
            self.assertEqual(client.call("PING"), b"PONG")

    def start_with_input(self, text, **options):
        """A client of a server that reads its config file from standard input."""
        port = free_port()
        process = subprocess.Popen([QUORIS, "-", "--port", str(port)], cwd=self.folder.name,
                                   stdin=subprocess.PIPE, stdout=subprocess.DEVNULL,
                                   env=clean_environment(), **options)
        process.stdin.write(text)
        process.stdin.close()
        return self.client_of(process, port)

    def test_the_file_from_standard_input_and_files_within_files(self):
        self.file("more.conf", "timeout 5\n")
        client = self.start_with_input(b"hz 20\ninclude more.conf\nbind 127.0.0.1\n")
        self.assertEqual(client.call("CONFIG", "GET", "hz")[1], b"20")
        self.assertEqual(client.call("CONFIG", "GET", "timeout")[1], b"5")
        self.assertEqual(client.ask("CONFIG", "REWRITE").value,
                         b"ERR The server is running without a config file")

    @unittest.skipUnless(os.getuid() == 0, "only root can change its user")
    def test_standard_input_that_belongs_to_another_user(self):
        # The pipe is root's: who opens /dev/stdin anew is refused.
        os.chown(self.folder.name, AS_NOBODY["user"], AS_NOBODY["group"])
        client = self.start_with_input(b"hz 20\nbind 127.0.0.1\n", **self.as_nobody())
        self.assertEqual(client.call("CONFIG", "GET", "hz")[1], b"20")

    def test_huge_pages_are_off_unless_they_are_wanted(self):
        ours = huge_pages("self")
        if ours is None:
            self.skipTest("this kernel doesn't tell whether a process has huge pages")
        self.assertEqual(huge_pages(self.start().pid), "0")
        self.assertEqual(huge_pages(self.start("--disable-thp", "no").pid), ours)

    def test_a_secret_that_libcrypto_can_do_nothing_with(self):
        forbids = self.file("openssl.cnf", "openssl_conf = all\n[all]\nalg_section = algorithms\n"
                            "[algorithms]\ndefault_properties = fips=yes\n")
        self.assert_start_fails("libcrypto refuses HMAC-SHA256", "--port", str(free_port()),
                                "--cluster-port", str(free_port()), "--cluster-secret", "sesame",
                                OPENSSL_CONF=forbids)

    def test_nothing_to_listen_on_ends_the_start(self):
        self.assert_start_fails("nothing to listen on", "--port", "0")

    def test_a_password_is_not_shown_where_it_is_refused(self):
        status, output = self.run_to_end("--requirepass", "very", "secret")
        self.assertEqual(status, 1)
        self.assertIn("--requirepass", output)
        self.assertNotIn("secret", output)

    def test_maxclients_above_what_the_system_allows_is_refused(self):
        server = self.start()
        with server.client() as client:
            reply = client.ask("CONFIG", "SET", "maxclients", "2000000000")
            self.assertTrue(reply.is_error)
            self.assertIn(b"The operating system is not able to handle the specified number of "
                          b"clients, try with ", reply.value)
            self.assertEqual(client.call("CONFIG", "GET", "maxclients")[1], b"10000")

    def test_an_ordinary_limit_on_open_files_lowers_maxclients(self):
        _, port = self.start_with_open_files(256)
        with Client(("127.0.0.1", port)) as client:
            self.assertLess(int(client.call("CONFIG", "GET", "maxclients")[1]), 256)

    def test_pending_handshakes_give_way_to_clients_under_a_low_limit(self):
        _, port = self.start_with_open_files(
            600, "--http-port", str(free_port()), "--maxclients", "100")
        with Client(("127.0.0.1", port)) as client:
            self.assertEqual(client.call("CONFIG", "GET", "maxclients")[1], b"100")

    def start_with_open_files(self, limit, *arguments):
        """A server that may open so many files: the process and its port."""
        limited = f"ulimit -n {limit}; exec \"$0\" \"$@\""
        port = free_port()
        process = subprocess.Popen(["sh", "-c", limited, QUORIS, "--port", str(port), *arguments],
                                   cwd=self.folder.name, stdout=subprocess.DEVNULL,
                                   stderr=subprocess.DEVNULL, env=clean_environment())
        self.client_of(process, port).close()
        return process, port


class ProtectedMode(ServerTest):
    ARGUMENTS = ("--bind", "0.0.0.0")

    def test_another_machine_is_refused_without_a_password(self):
        address = self.own_address()
        oracle = start_oracle(*self.ARGUMENTS)
        self.addCleanup(oracle.stop)
        replies = []
        for server in (self.server, oracle):
            extra = Client((address, server.port))
            self.addCleanup(extra.close)
            replies.append(extra.read_to_end())
        self.assertTrue(replies[0].startswith(b"-DENIED "))
        self.assertEqual(replies[0], replies[1])
        self.client.call("CONFIG", "SET", "protected-mode", "no")
        with Client((address, self.server.port)) as welcome:
            self.assertEqual(welcome.call("PING"), b"PONG")

    def own_address(self):
        """An address of this machine that is not the loopback; no packet is sent for it."""
        with socket.socket(socket.AF_INET, socket.SOCK_DGRAM) as probe:
            try:
                probe.connect(("192.0.2.1", 9))
            except OSError as error:
                raise unittest.SkipTest("this machine has no address but the loopback") from error
            return probe.getsockname()[0]


del ServerTest

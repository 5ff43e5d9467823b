"""With `tls-cluster`, a reload keeps the old certificate if other nodes would refuse the new."""

import os
import signal
import ssl
import subprocess
from pathlib import Path

from support.cluster import Cluster, steady_port
from support.fixtures.tls import TlsTest
from support.fixtures.tls import setUpModule  # noqa: F401
from support.harness import wait_until


class Reload(TlsTest):
    def test_trust_dates_and_purposes_are_checked(self):
        made, port = self.certificates, steady_port()
        file = Path(made.path("server.crt"))
        cluster = Cluster("--bootstrap-expect", "1", "--tls-cluster", "yes", "--tls-port",
                          str(port), "--tls-auth-clients", "no", *made.settings("server"))
        self.addCleanup(cluster.remove)
        node = cluster.start(1)
        old = file.read_text()

        def assert_rejected(reason):
            os.kill(node.pid, signal.SIGHUP)
            wait_until(lambda: reason in node.ask("INFO", "conditions"), reason)
            self.assertIn(reason, node.reply("CONFIG", "SET", "tls-cluster", "yes"))
            self.assertIn("certificate-rejected", self.run_quoris(1, "status", node.address))
            self.assertEqual(ssl.get_server_certificate((node.host, port)), old)

        def openssl(words):
            return subprocess.run(["openssl", *words.split()], cwd=made.folder).returncode

        openssl("req -new -key server.key -subj /CN=server -out server.csr")
        openssl("x509 -req -in server.csr -days 0 -CA ca.crt -CAkey ca.key -out server.crt")
        wait_until(lambda: openssl("verify -CAfile ca.crt server.crt") != 0, "it has expired")
        assert_rejected("certificate has expired")
        made.make("next-ca")
        made.make("server", "next-ca")
        assert_rejected("issuer")
        for usage, lacking in (("serverAuth", "client"), ("clientAuth", "server")):
            made.make("server", "ca", extensions=[f"extendedKeyUsage={usage}"])
            assert_rejected(f"from a {lacking} (unsu")

        made.make("server", "ca", extensions=["extendedKeyUsage=serverAuth"])
        node.ask("CONFIG", "SET", "tls-client-cert-file", made.path("client.crt"),
                 "tls-client-key-file", made.path("client.key"))
        wait_until(lambda: "certificate-rejected" not in node.ask("INFO", "conditions"), "it ends")
        self.assertEqual(ssl.get_server_certificate((node.host, port)), file.read_text())

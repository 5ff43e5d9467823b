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

        subprocess.run(["openssl", "x509", "-in", file, "-out", file, "-days", "0", "-CA",
                        made.path("ca.crt"), "-CAkey", made.path("ca.key")], check=True)
        wait_until(lambda: subprocess.run(["openssl", "verify", "-CAfile", made.path("ca.crt"),
                                           file], capture_output=True).returncode, "it expires")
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

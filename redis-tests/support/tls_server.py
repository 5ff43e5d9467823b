"""A server that speaks TLS, and the certificates for it."""

import os
import shutil
import subprocess
import tempfile

from support.cluster import steady_port
from support.harness import QUORIS, Server
from support.resp import Client


class Certificates:
    """An authority `ca`, and what it or others have signed, in a directory."""

    def __init__(self):
        self.folder = tempfile.mkdtemp(prefix="quoris-tls-")
        self.make("ca")

    def remove(self):
        shutil.rmtree(self.folder)

    def path(self, file):
        return os.path.join(self.folder, file)

    def make(self, name, by=None, days=30, extensions=("subjectAltName=IP:127.0.0.1",)):
        """NAME.crt and NAME.key; signed by itself unless `by` names an authority."""
        added = [word for extension in extensions for word in ("-addext", extension)]
        signer = ["-CA", self.path(by + ".crt"), "-CAkey", self.path(by + ".key")] if by else []
        subprocess.run(
            ["openssl", "req", "-x509", "-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:P-256",
             "-nodes", "-days", str(days), "-subj", f"/CN={name}", "-keyout",
             self.path(name + ".key"), "-out", self.path(name + ".crt"), "-addext",
             f"basicConstraints=critical,CA:{'FALSE' if by else 'TRUE'}", *signer, *added],
            check=True, capture_output=True)

    def expire(self, name):
        """Signs NAME.crt again with its own key, so that it ends now."""
        file = self.path(name + ".crt")
        subprocess.run(["openssl", "x509", "-in", file, "-out", file + ".new", "-days", "0",
                        "-key", self.path(name + ".key")], check=True, capture_output=True)
        os.replace(file + ".new", file)

    def settings(self, name):
        return ["--tls-cert-file", self.path(name + ".crt"), "--tls-key-file",
                self.path(name + ".key"), "--tls-ca-cert-file", self.path("ca.crt")]

    def cli_flags(self, name="client"):
        shown = ["--cert", self.path(name + ".crt"), "--key", self.path(name + ".key")]
        return ["--tls", "--cacert", self.path("ca.crt"), *(shown if name else [])]


class TlsServer(Server):
    """Speaks TLS on `tls_port`; the harness itself talks to its unix socket."""

    def __init__(self, certificates, *arguments, binary=QUORIS):
        self.tls_port = steady_port()
        super().__init__(binary, "--tls-port", str(self.tls_port), *certificates.settings("server"),
                         *arguments, started=False)
        self.socket = os.path.join(self.folder, "socket")
        self.arguments += ["--unixsocket", self.socket]
        self.start()

    def client(self, protocol=2):
        return Client(self.socket, protocol)

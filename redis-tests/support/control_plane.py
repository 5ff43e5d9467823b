"""A Kubernetes control plane on loopback: etcd, the API server and the workload controllers."""

import json
import os
import pathlib
import secrets
import shutil
import ssl
import subprocess
import tempfile
import urllib.request

from support.cluster import steady_port
from support.harness import ROOT, wait_until
from support.kubernetes_example import HELM, NAMESPACE
from support.tls_server import Certificates

PROGRAMS = os.path.join(ROOT, "build/peers/kubernetes/bin")


class ControlPlane:
    def __init__(self):
        self.folder = tempfile.mkdtemp(prefix="quoris-kubernetes-")
        self.processes = []
        self.port, self.token = steady_port(), secrets.token_hex()
        self.url = f"https://127.0.0.1:{self.port}"
        self.certificates = Certificates()
        self.certificates.make("api", by="ca")
        authority = self.certificates.path("ca.crt")
        self.opener = direct_opener(ssl.create_default_context(cafile=authority))
        self.environment = {"HOME": self.folder, "KUBECONFIG": self.write("config", json.dumps({
            "apiVersion": "v1", "kind": "Config", "current-context": "test",
            "clusters": [{"name": "test",
                          "cluster": {"server": self.url, "certificate-authority": authority}}],
            "users": [{"name": "test", "user": {"token": self.token}}],
            "contexts": [{"name": "test", "context": {
                "cluster": "test", "user": "test", "namespace": NAMESPACE}}]}))}

    def write(self, name, text):
        path = os.path.join(self.folder, name)
        with open(path, "w", encoding="utf-8") as file:
            file.write(text)
        return path

    def launch(self, program, **flags):
        words = [f"--{name.replace('_', '-')}={value}" for name, value in flags.items()]
        with open(os.path.join(self.folder, f"{program}.log"), "wb") as log:
            self.processes.append(subprocess.Popen(
                [os.path.join(PROGRAMS, program), *words], env=self.environment, cwd=self.folder,
                stdout=log, stderr=log))

    def start(self):
        etcd = f"http://127.0.0.1:{steady_port()}"
        certificate, key = map(self.certificates.path, ("api.crt", "api.key"))
        self.launch("etcd", listen_client_urls=etcd, advertise_client_urls=etcd,
                    listen_peer_urls=f"http://127.0.0.1:{steady_port()}")
        self.launch(
            "kube-apiserver", etcd_servers=etcd, bind_address="127.0.0.1", secure_port=self.port,
            advertise_address="127.0.0.1", endpoint_reconciler_type="none",
            tls_cert_file=certificate, tls_private_key_file=key,
            token_auth_file=self.write("tokens", f"{self.token},test,test,system:masters\n"),
            service_account_issuer=self.url, service_account_key_file=certificate,
            service_account_signing_key_file=key, service_cluster_ip_range="10.96.0.0/24",
            disable_admission_plugins="ServiceAccount,StorageObjectInUseProtection")
        wait_until(self.is_ready, "the API server starts", 180, between_s=0.5)
        self.launch("kube-controller-manager", kubeconfig=self.environment["KUBECONFIG"],
                    controllers="statefulset,job,deployment,replicaset,garbagecollector,"
                                "resourcequota",
                    leader_elect="false", secure_port=0)
        self.kubectl("create", "namespace", NAMESPACE)
        self.kubectl("label", "namespace", NAMESPACE,
                     "pod-security.kubernetes.io/enforce=restricted")

    def is_ready(self):
        for process in self.processes:
            if process.poll() is not None:
                log = pathlib.Path(self.folder, os.path.basename(process.args[0]) + ".log")
                raise AssertionError(f"{log.name}: {log.read_text()[-2000:]}")
        try:
            return self.request("GET", "/readyz") == b"ok"
        except OSError:
            return False

    def remove(self):
        for process in reversed(self.processes):
            process.kill()
            process.wait()
        self.certificates.remove()
        shutil.rmtree(self.folder)

    def request(self, method, path, body=None):
        media = "application/merge-patch+json" if method == "PATCH" else "application/json"
        request = urllib.request.Request(
            self.url + path, body and json.dumps(body).encode(), method=method,
            headers={"Authorization": f"Bearer {self.token}", "Content-Type": media})
        with self.opener.open(request, timeout=30) as response:
            return response.read()

    def api(self, method, resource, body=None):
        return json.loads(self.request(method, f"/api/v1/namespaces/{NAMESPACE}/{resource}", body))

    def run(self, *command):
        done = subprocess.run(command, env=self.environment, capture_output=True, text=True)
        if done.returncode != 0:
            raise AssertionError(f"{' '.join(command)}: {done.stdout}{done.stderr}")
        return done.stdout

    def kubectl(self, *words):
        return self.run(os.path.join(PROGRAMS, "kubectl"), *words)

    def helm(self, *words):
        return self.run(HELM, *words)


def direct_opener(context):
    """Ignores the environment's proxies."""
    return urllib.request.build_opener(urllib.request.ProxyHandler({}),
                                       urllib.request.HTTPSHandler(context=context))

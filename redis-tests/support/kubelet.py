"""Stands in for the scheduler, the kubelet and DNS: runs a control plane's pods as local processes.

Each pod gets a new loopback address, and sees the names of pods and Services in its /etc/hosts,
through a mount namespace. Volumes are directories, whose paths replace the mount paths. A claim is
bound when a pod first uses it. Security contexts and liveness probes are not applied. Needs root.
"""

import base64
import datetime
import itertools
import os
import pathlib
import re
import signal
import ssl
import subprocess
import threading
import time
import urllib.error

from support.control_plane import direct_opener
from support.kubernetes_example import NAMESPACE, fields_of, variables_of

SYNC_PERIOD_S = 0.5
RESTART_DELAY_S = 2
PROBER = direct_opener(ssl._create_unverified_context())  # as the kubelet's probes


class Pod:
    def __init__(self, manifest, address, prefix=()):
        self.name, self.uid = manifest["metadata"]["name"], manifest["metadata"]["uid"]
        self.app, self.spec = manifest["metadata"]["labels"]["app"], manifest["spec"]
        self.container = self.spec["containers"][0]
        self.address, self.prefix = address, prefix
        self.process = self.hook = self.execute = self.kill_at = self.reported = None
        self.is_ready = self.is_terminating = False
        self.restart_at = 0

    def is_running(self):
        return self.process is not None and self.process.poll() is None

    def kill(self):
        for process in (self.hook, self.process):
            if process and process.poll() is None:
                os.killpg(process.pid, signal.SIGKILL)
                process.wait()

    def passes_probe(self):
        if "readinessProbe" not in self.container:
            return True
        probe = self.container["readinessProbe"]["httpGet"]
        ports = {port["name"]: port["containerPort"] for port in self.container["ports"]}
        url = f"{probe['scheme'].lower()}://{self.address}:{ports[probe['port']]}{probe['path']}"
        try:
            with PROBER.open(url, timeout=3):
                return True
        except OSError:
            return False


class Kubelet(threading.Thread):
    def __init__(self, plane, images, network=None):
        """`images` maps the name of an image to its server binary. With a `network`, each pod gets
        a network namespace in it, and the caller must be in one too."""
        super().__init__(daemon=True)
        self.plane, self.images, self.network = plane, images, network
        self.folder = pathlib.Path(plane.folder, "kubelet")
        self.folder.mkdir()
        self.hosts = self.folder / "hosts"
        self.hosts.touch()
        self.pods = {}
        self.addresses = (f"127.78.{os.getpid() % 256}.{number}" for number in itertools.count(1))
        self.lock, self.stopped = threading.Lock(), threading.Event()

    def run(self):
        while not self.stopped.wait(SYNC_PERIOD_S):
            with self.lock:
                try:
                    self.sync()
                except urllib.error.HTTPError as error:
                    print(f"kubelet: {error.url}: {error.read()}")

    def stop(self):
        self.stopped.set()
        self.join()
        for pod in self.pods.values():
            pod.kill()

    def pod(self, name):
        return next(pod for pod in list(self.pods.values()) if pod.name == name)

    def volume(self, claim):
        return self.folder / "claims" / claim

    def log(self, name):
        return self.folder / f"{name}.log"

    def sync(self):
        manifests = {item["metadata"]["uid"]: item
                     for item in self.plane.api("GET", "pods")["items"]}
        for uid in self.pods.keys() - manifests.keys():
            self.pods.pop(uid).kill()
        for uid in manifests.keys() - self.pods.keys():
            pod = self.new_pod(manifests[uid])
            self.plane.api("POST", f"pods/{pod.name}/binding", {
                "metadata": {"name": pod.name}, "target": {"name": f"host-of-{pod.name}"}})
            self.pods[uid] = pod
        self.publish_names()
        for uid, pod in self.pods.items():
            if "deletionTimestamp" in manifests[uid]["metadata"]:
                self.terminate(pod)
            else:
                self.keep_running(pod)

    def new_pod(self, manifest):
        if not self.network:
            return Pod(manifest, next(self.addresses))
        place = self.network.plug_in()
        return Pod(manifest, place.address, place.command)

    def publish_names(self):
        lines = []
        for pod in self.pods.values():
            names = [pod.app] if pod.is_ready else []
            if "subdomain" in pod.spec:
                names.append(f"{pod.name}.{pod.spec['subdomain']}")
            lines += [f"{pod.address} {name} {name}.{NAMESPACE}.svc\n" for name in names]
        # In place and without truncation, because pods have the file mounted and may be reading.
        with open(self.hosts, "r+", encoding="ascii") as file:
            file.write("".join(lines).ljust(4096, "\n"))

    def terminate(self, pod):
        pod.is_ready = False
        if not pod.is_running():
            self.plane.api("DELETE", f"pods/{pod.name}",
                           {"gracePeriodSeconds": 0, "preconditions": {"uid": pod.uid}})
        elif pod.kill_at is None:
            pod.kill_at = time.monotonic() + pod.spec["terminationGracePeriodSeconds"]
            if hook := pod.container.get("lifecycle", {}).get("preStop"):
                pod.hook = pod.execute(hook["exec"]["command"])
        elif time.monotonic() >= pod.kill_at:
            pod.kill()
        elif not pod.is_terminating and (not pod.hook or pod.hook.poll() is not None):
            pod.is_terminating = True
            pod.process.terminate()

    def keep_running(self, pod):
        phase = "Running"
        if pod.is_running():
            pod.restart_at = time.monotonic() + RESTART_DELAY_S
        elif pod.process and pod.spec["restartPolicy"] == "Never":
            phase = "Failed" if pod.process.returncode else "Succeeded"
        elif time.monotonic() >= pod.restart_at:
            pod.restart_at = time.monotonic() + RESTART_DELAY_S
            self.start_container(pod)
        pod.is_ready = pod.is_running() and pod.passes_probe()
        if pod.reported != (phase, pod.is_ready):
            now = datetime.datetime.now(datetime.timezone.utc).isoformat(timespec="seconds")
            self.plane.api("PATCH", f"pods/{pod.name}/status", {"status": {
                "phase": phase, "conditions": [
                    {"type": "Ready", "status": str(pod.is_ready), "lastTransitionTime": now}]}})
            pod.reported = (phase, pod.is_ready)

    def secret(self, name):
        data = self.plane.api("GET", f"secrets/{name}")["data"]
        return {key: base64.b64decode(value).decode() for key, value in data.items()}

    def prepare_volume(self, home, volume):
        folder, files = home / volume["name"], {}
        if "persistentVolumeClaim" in volume:
            claim = volume["persistentVolumeClaim"]["claimName"]
            folder = self.volume(claim)
            self.plane.api("PATCH", f"persistentvolumeclaims/{claim}/status",
                           {"status": {"phase": "Bound"}})
        elif "secret" in volume:
            files = self.secret(volume["secret"]["secretName"])
        else:
            files = self.plane.api("GET", f"configmaps/{volume['configMap']['name']}")["data"]
        folder.mkdir(parents=True, exist_ok=True)
        for name, text in files.items():
            (folder / name).write_text(text)
        return str(folder)

    def start_container(self, pod):
        home = self.folder / f"{pod.uid}-{time.monotonic_ns()}"
        home.mkdir()
        (home / "quoris").symlink_to(self.images[pod.container["image"]])
        (home / "nsswitch.conf").write_text("hosts: files\n")
        volumes = {volume["name"]: self.prepare_volume(home, volume)
                   for volume in pod.spec.get("volumes", ())}
        paths = {mount["mountPath"]: volumes[mount["name"]]
                 for mount in pod.container.get("volumeMounts", ())}

        def relocate(text):
            return re.sub("|".join(paths), lambda match: paths[match[0]], text) if paths else text

        variables = {
            "PATH": f"{home}:{os.environ['PATH']}", "QUORIS_DATA_DIR": "/var/lib/quoris",
            "QUORIS_BIND": pod.address,
            "QUORIS_MEMORY_LIMIT": pod.container["resources"].get("limits", {}).get("memory", "0"),
            **variables_of(pod.container, fields_of(pod.name, pod.uid),
                           lambda name, key: self.secret(name)[key])}
        mounts = (f"mount --bind {self.hosts} /etc/hosts; "
                  f'mount --bind {home}/nsswitch.conf /etc/nsswitch.conf; exec "$@"')

        def execute(command):
            with open(self.log(pod.name), "ab") as log:
                return subprocess.Popen(
                    [*pod.prefix, "unshare", "--mount", "sh", "-ec", mounts, "sh",
                     *map(relocate, command)],
                    env={name: relocate(value) for name, value in variables.items()},
                    cwd=paths.get(pod.container.get("workingDir"), home), stdout=log, stderr=log,
                    start_new_session=True)

        pod.execute = execute
        pod.process = execute(pod.container["command"])

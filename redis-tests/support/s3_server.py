"""SeaweedFS as an S3 server on loopback. `scripts/peers seaweedfs` fetches it."""

import json
import os
import pathlib
import shutil
import socket
import subprocess

from support.cluster import steady_port
from support.fixtures.remotes import write_config
from support.harness import ROOT, wait_until

WEED = shutil.which("weed", path=f"{ROOT}/build/peers/seaweedfs/bin:{os.environ['PATH']}")
START_S = 120


class S3Server:
    """Keeps its files in `folder`/store. `config` has the remote `offsite`, in a bucket of it."""

    def __init__(self, folder):
        self.folder, self.process = folder, None
        (folder / "store").mkdir()
        os.environ.pop("AWS_CA_BUNDLE", None)  # rclone 1.60 fails with it, even without TLS
        (folder / "s3.json").write_text(json.dumps({"identities": [{
            "name": "backup", "credentials": [{"accessKey": "id", "secretKey": "word"}],
            "actions": ["Admin", "Read", "Write", "List"]}]}))
        self.ports = {f"{part}.port{kind}": steady_port()
                      for part in ("master", "volume", "filer", "s3") for kind in ("", ".grpc")}
        self.config = write_config(folder, "s3:bucket", (
            "[s3]\ntype = s3\nprovider = Other\naccess_key_id = id\nsecret_access_key = word\n"
            f"endpoint = http://127.0.0.1:{self.ports['s3.port']}\n"))

    def start(self):
        with open(self.folder / "s3.log", "ab") as log:
            self.process = subprocess.Popen(
                [WEED, "server", "-ip=127.0.0.1", "-ip.bind=127.0.0.1", "-dir=store", "-s3",
                 "-s3.config=s3.json", "-s3.port.iceberg=0", "-master.telemetry=false",
                 "-master.electionTimeout=1s", "-master.volumeSizeLimitMB=1000", "-volume.max=100",
                 "-volume.minFreeSpace=1MiB",
                 *(f"-{name}={port}" for name, port in self.ports.items())],
                cwd=self.folder, stdout=log, stderr=log)
        wait_until(self.serves, "the S3 server takes and returns a file", START_S, 1)

    def serves(self):
        def rclone(command):
            return subprocess.run(
                ["rclone", command, "s3:bucket/probe", "--low-level-retries=1", "--retries=1",
                 "--timeout=5s", "--config", self.config], input=b"probe", capture_output=True)
        with socket.socket() as probe:
            if probe.connect_ex(("127.0.0.1", self.ports["s3.port"])) != 0:
                return False
        return rclone("rcat").returncode == 0 and rclone("cat").stdout == b"probe"

    def kill(self):
        self.process.kill()
        self.process.wait()
        for port in self.ports.values():
            for path in pathlib.Path("/tmp").glob(f"seaweedfs-*-{port}.sock"):
                path.unlink()

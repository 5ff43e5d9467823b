"""Reads docs/kubernetes.yaml, so that tests can start its pods as local processes."""

import os
import re
import subprocess

import yaml

from support.harness import ROOT
from support.releases import PREVIOUS_COMMIT

CHART = os.path.join(ROOT, "docs/chart")
HELM = os.path.join(ROOT, "build/peers/helm/bin/helm")
NAMESPACE = "storage"
SECRET = "secret"


class Example:
    def __init__(self):
        with open(os.path.join(ROOT, "docs/kubernetes.yaml"), encoding="utf-8") as file:
            parts = {part["kind"]: part for part in yaml.safe_load_all(file)}
        self.container = parts["StatefulSet"]["spec"]["template"]["spec"]["containers"][0]
        self.command = self.container["command"]
        self.start_script = parts["ConfigMap"]["data"]["start"]
        job = parts["CronJob"]["spec"]["jobTemplate"]["spec"]
        self.backup_container = job["template"]["spec"]["containers"][0]

    def environment(self, name, uid, zone=""):
        return variables_of(self.container, fields_of(name, uid, zone))


def unpack_previous_chart(folder):
    """Returns the path of the previous release's chart."""
    archive = subprocess.check_output(
        ["git", "-C", ROOT, "archive", PREVIOUS_COMMIT, "docs/chart", "docs/alerts.yaml"])
    subprocess.run(["tar", "-x", "-C", folder], input=archive, check=True)
    return os.path.join(folder, "docs/chart")


def fields_of(name, uid, zone=""):
    return {"metadata.name": name, "metadata.namespace": NAMESPACE, "metadata.uid": uid,
            "spec.nodeName": f"host-of-{name}",
            "metadata.labels['topology.kubernetes.io/zone']": zone}


def variables_of(container, fields, secret=lambda name, key: SECRET):
    """As in Kubernetes, $(NAME) refers to earlier variables only."""
    variables = {}
    for entry in container["env"]:
        if "value" in entry:
            value = re.sub(r"\$\((\w+)\)", lambda match: variables[match[1]], entry["value"])
        elif "fieldRef" in entry["valueFrom"]:
            value = fields[entry["valueFrom"]["fieldRef"]["fieldPath"]]
        else:
            value = secret(**entry["valueFrom"]["secretKeyRef"])
        variables[entry["name"]] = value
    return variables

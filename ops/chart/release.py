"""What an operator does with one release of the chart. Its region has the same name."""

import json
import pathlib
import re
import shlex
import ssl
import subprocess
import urllib.request
from typing import Any

from upgrade.assertions import Failure

from .control_plane import call, create_secret, pods, run
from .kubelet import Kubelet, Pod

CHART = pathlib.Path(__file__).resolve().parent.parent / "deploy/helm"


class Release:
    def __init__(self, kubelet: Kubelet, folder: str, api_port: int = 7401) -> None:
        """`folder` is a region's, from `tombolo init`."""
        path = pathlib.Path(folder)
        self.kubelet = kubelet
        self.name = path.name
        self.admin = path.with_name("admin")
        self.api_port = api_port
        create_secret(self.name, {file.name: file.read_text() for file in path.iterdir()})

    def install(self, chart: pathlib.Path = CHART, **values: Any) -> None:
        values |= {"settingsSecret": self.name, "image": {"repository": "tombolo"}}
        run("helm", "install", self.name, chart, "--values=-", stdin=json.dumps(values))

    def upgrade(self, **values: Any) -> None:
        run("helm", "upgrade", self.name, CHART, "--reuse-values", "--values=-", stdin=json.dumps(values))

    def refusal(self, **values: Any) -> str:
        """Returns the error of an upgrade that must fail."""
        try:
            self.upgrade(**values)
        except Failure as failure:
            return str(failure)
        raise Failure(f"the upgrade with {values} has succeeded")

    def upgrade_by_steps(self, **values: Any) -> None:
        """Runs the commands that the chart's error gives, and repeats the upgrade."""
        for command in re.findall(r"^ *(kubectl .*)", self.refusal(**values), re.MULTILINE):
            run(*shlex.split(command))
        self.upgrade(**values)

    def uninstall(self) -> None:
        run("helm", "uninstall", self.name)
        self.kubelet.until("the pods are gone", lambda: not any(name.startswith(self.name) for name in pods()))

    def wait_ready(self) -> None:
        def is_rolled_out() -> bool:
            found = call("GET", f"/apis/apps/v1/namespaces/default/statefulsets/{self.name}")
            status = found["status"]
            is_current = status.get("observedGeneration") == found["metadata"]["generation"]
            is_ready = found["spec"]["replicas"] == status.get("readyReplicas") == status.get("updatedReplicas")
            return bool(is_current and is_ready)

        self.kubelet.until(f"{self.name} is ready", is_rolled_out)

    def wait_job(self) -> Pod:
        def has_ended() -> bool:
            jobs = call("GET", "/apis/batch/v1/namespaces/default/jobs")["items"]
            return all(job["status"].get("conditions") for job in jobs)

        self.kubelet.until("the Job ends", has_ended)
        return self.kubelet.newest(f"{self.name}-restore")

    def start_after_restore(self) -> None:
        run("helm", "upgrade", self.name, CHART, "--reuse-values", "--set", "restore.from=")
        self.wait_ready()

    def tombolo(self, line: str) -> str:
        """Repeats a command until it succeeds."""
        command = [str(self.kubelet.binary), *line.split(), f"--url=127.0.0.1:{self.api_port}"]
        command += [f"--ca={self.admin}/ca.pem", f"--token=@{self.admin}/token"]
        outputs = []

        def succeeds() -> bool:
            with open("commands.log", "a") as log:
                done = subprocess.run(command, stdout=subprocess.PIPE, stderr=log, text=True, check=False)
            outputs.append(done.stdout)
            return done.returncode == 0

        self.kubelet.until(f"`tombolo {line}` succeeds", succeeds)
        return outputs[-1]

    def write(self, value: int, copies: int = 1) -> None:
        self.tombolo("tables define t --type register")
        self.tombolo(f"put t k {value} -w {copies}")

    def wait_archived(self) -> None:
        """Waits until the archive has all earlier writes, in the bucket if there is one."""
        tls = ssl.create_default_context(cafile=self.admin / "ca.pem")
        token = (self.admin / "token").read_text().strip()
        url = f"https://127.0.0.1:{self.api_port}/v1/region"
        request = urllib.request.Request(url, headers={"Authorization": f"Bearer {token}"})

        def report() -> Any:
            with urllib.request.urlopen(request, context=tls) as answer:
                return json.load(answer)

        def wait_past(time: str) -> str:
            self.kubelet.until("the archive goes on", lambda: (report()["backup_archive"]["until"] or "") > time)
            return str(report()["backup_archive"]["until"])

        # The first piece may have picked its view just before that time.
        wait_past(wait_past(report()["clock"]))

    def read(self) -> Any:
        return json.loads(self.tombolo("get t k -o json"))["value"]

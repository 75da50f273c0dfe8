"""The API server, the controllers and the scheduler of Kubernetes, with two machines. Files go to the working folder."""

import json
import pathlib
import ssl
import subprocess
import urllib.error
import urllib.request
from typing import Any

from upgrade.assertions import Failure, until

SERVER = "https://127.0.0.1:6443"
CERTIFICATE = "api/apiserver.crt"
TOKEN = "check"
CORE = "/api/v1/namespaces/default"
CONTROLLERS = "statefulset,job,disruption,serviceaccount,garbagecollector,persistentvolume-binder,pvc-protection"
# The scheduler prefers the larger machine, unless something keeps pods apart.
MACHINES = {"large": 64, "small": 4}
VOLUMES = 10


def run(*command: str | pathlib.Path, stdin: str = "") -> str:
    done = subprocess.run(command, input=stdin, capture_output=True, text=True, check=False)
    if done.returncode != 0:
        raise Failure(f"{command} failed: {done.stdout}{done.stderr}")
    return done.stdout


def spawn(line: str) -> None:
    command = line.split()
    with open(f"{command[0]}.log", "w") as log:
        subprocess.Popen(command, stdin=subprocess.DEVNULL, stdout=log, stderr=log)


def call(method: str, path: str, body: object = None) -> Any:
    """Calls the API server. Raises `HTTPError` if that refuses."""
    kind = "application/merge-patch+json" if method == "PATCH" else "application/json"
    headers = {"Authorization": f"Bearer {TOKEN}", "Content-Type": kind}
    data = None if body is None else json.dumps(body).encode()
    request = urllib.request.Request(SERVER + path, data, headers, method=method)
    with urllib.request.urlopen(request, context=ssl.create_default_context(cafile=CERTIFICATE)) as answer:
        return json.load(answer)


def pods() -> dict[str, Any]:
    return {pod["metadata"]["name"]: pod for pod in call("GET", f"{CORE}/pods")["items"]}


def create_secret(name: str, files: dict[str, str]) -> None:
    call("POST", f"{CORE}/secrets", {"metadata": {"name": name}, "stringData": files})


def create_volume(name: str, storage_class: str = "") -> None:
    spec = {
        "capacity": {"storage": "50Gi"},
        "accessModes": ["ReadWriteOnce"],
        "storageClassName": storage_class,
        "hostPath": {"path": str(pathlib.Path(name).resolve())},
    }
    call("POST", "/api/v1/persistentvolumes", {"metadata": {"name": name}, "spec": spec})


def evict(pod: str) -> int:
    """Asks as a drain does, and returns the status."""
    eviction = {"apiVersion": "policy/v1", "kind": "Eviction", "metadata": {"name": pod}}
    try:
        return int(call("POST", f"{CORE}/pods/{pod}/eviction", eviction)["code"])
    except urllib.error.HTTPError as refusal:
        return refusal.code


def wait_for(path: str) -> None:
    def failure() -> object:
        try:
            call("GET", path)
        except OSError as error:
            return error
        return None

    until(f"{path} exists", failure)


def start() -> None:
    pathlib.Path("tokens.csv").write_text(f"{TOKEN},admin,1,system:masters\n")
    config = {
        "clusters": [{"name": "own", "cluster": {"server": SERVER, "certificate-authority": CERTIFICATE}}],
        "users": [{"name": "own", "user": {"token": TOKEN}}],
        "contexts": [{"name": "own", "context": {"cluster": "own", "user": "own"}}],
        "current-context": "own",
    }
    pathlib.Path("kubeconfig").write_text(json.dumps(config))
    run("openssl", "genrsa", "-out", "accounts.key")
    spawn("etcd")
    spawn(
        "kube-apiserver --etcd-servers=http://127.0.0.1:2379 --cert-dir=api --token-auth-file=tokens.csv"
        " --bind-address=127.0.0.1 --advertise-address=127.0.0.1 --endpoint-reconciler-type=none"
        " --service-account-key-file=accounts.key --service-account-signing-key-file=accounts.key"
        f" --service-account-issuer={SERVER} --disable-admission-plugins=TaintNodesByCondition"
    )
    wait_for(CORE)
    common = "--kubeconfig=kubeconfig --leader-elect=false --secure-port=0"
    spawn(f"kube-controller-manager {common} --controllers={CONTROLLERS} --flex-volume-plugin-dir=plugins")
    spawn(f"kube-scheduler {common}")
    call("PATCH", CORE, {"metadata": {"labels": {"pod-security.kubernetes.io/enforce": "restricted"}}})
    for name, cores in MACHINES.items():
        labels = {"kubernetes.io/hostname": name, "kubernetes.io/os": "linux"}
        status = {"capacity": {"cpu": cores, "memory": f"{2 * cores}Gi", "pods": 10}}
        call("POST", "/api/v1/nodes", {"metadata": {"name": name, "labels": labels}, "status": status})
    for number in range(VOLUMES):
        create_volume(f"volume-{number}")
    wait_for(f"{CORE}/serviceaccounts/default")

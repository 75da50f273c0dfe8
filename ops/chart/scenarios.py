"""The claims of docs/operating/kubernetes.md."""

import json
import pathlib
import ssl
import subprocess
import urllib.request
from typing import Any

from upgrade import postgres
from upgrade.assertions import Failure, expect, until

from .control_plane import (
    CORE,
    call,
    create_secret,
    create_volume,
    evict,
    pods,
    run,
    spawn,
)
from .kubelet import Kubelet, Pod
from .release import CHART, Release

# The release with the oldest chart that must upgrade.
OLD_RELEASE = "d92bdb83"
BACKUPS = "/var/lib/tombolo/backups"
BUCKET = {"s3Url": "s3://bucket/prefix", "s3Endpoint": "http://127.0.0.1:8333"}


def old_chart() -> pathlib.Path:
    archive = pathlib.Path("old.tgz").resolve()
    run("git", "-C", CHART.parents[2], "archive", "--prefix=tombolo/", "-o", archive, f"{OLD_RELEASE}:ops/deploy/helm")
    return archive


def expect_exit(job: Pod, code: int) -> None:
    expect(f"the exit code after {job.log()!r}", job.process.returncode, code)


def expect_job_waits() -> None:
    """The region's pods are still there, because the kubelet does not act meanwhile."""

    def seen() -> object:
        states = [pod["status"] for name, pod in pods().items() if "restore" in name]
        return None if "didn't match pod anti-affinity" in str(states) else states

    until("the Job waits for the region", seen)


def values(_: Kubelet) -> None:
    def render(settings: str, version: str = "1.30.0") -> str:
        settings += ",settingsSecret=a,image.repository=b"
        try:
            return run("helm", "template", CHART, "--kube-version", version, "--set", settings)
        except Failure as failure:
            return str(failure).partition(" failed: ")[2]

    nodes = "database.urlSecret=a"
    for text, present, absent in [
        (render("stopPauseSeconds=0"), "GracePeriodSeconds: 90", "preStop"),
        (render("stopPauseSeconds=100"), "GracePeriodSeconds: 190", "PodDisruptionBudget"),
        (render(nodes, "1.29.9-eks-1"), "AlwaysAllow", "preStop"),
        (render(f"{nodes},podDisruptionBudget.enabled=false"), "topology.kubernetes.io/zone", "PodDisruptionBudget"),
        (render(f"{nodes},antiAffinity=none"), "StatefulSet", "podAntiAffinity"),
        (render(f"{nodes},antiAffinity=required"), "requiredDuringScheduling", "Job"),
        (render(f"{nodes},affinity.podAntiAffinity.own=1"), '"own"', "preferredDuringScheduling"),
        (render("serviceAccount.name=own"), 'serviceAccountName: "own"', "kind: ServiceAccount"),
        (render("backup.s3MachineRole=true"), 'S3_MACHINE_ROLE", value: "true"', "INTERVAL_S"),
        (render("tls.secret=a,env.TOMBOLO__TLS__CA_FILE=/own"), "/own", "ca.crt"),
        (render("restore.from=/a,restore.foreign=true"), "--foreign", "--latest"),
        (render("restore.from=/a,restore.oldPlacement=true"), "--old-placement", "--foreign"),
        (render("restore.from=/a,restore.node=1"), "restore.node must", "StatefulSet"),
        (render("restore.form=/a"), "form", "StatefulSet"),
        (render("backup.enabled=true"), 'INTERVAL_S", value: "86400"', "BACKUP__KEEP"),
        (render("backup.keep=30"), 'KEEP", value: "30"', "INTERVAL_S"),
        (render("backup.enabled=true"), "podManagementPolicy: OrderedReady", "ARCHIVE"),
        (render("podManagementPolicy=Parallel"), "podManagementPolicy: Parallel", "OrderedReady"),
        (render("backup.archiveIntervalSeconds=10"), 'ARCHIVE_INTERVAL_S", value: "10"', "BACKUP__KEEP"),
        (render("backup.archiveIntervalSeconds=0"), 'ARCHIVE_INTERVAL_S", value: "0"', "BACKUP__KEEP"),
        (render("restore.from=/a,restore.all=true"), "--all", "--old-placement"),
        (render("restore.from=/a,restore.all=true,restore.space=eu"), "--space", "--all"),
        (render("restore.from=/a,restore.oldPlacement=true"), "--old-placement", "--all"),
        (render("storage.directory=backups"), "directory", "StatefulSet"),
    ]:
        if present not in text or absent in text:
            raise Failure(f"expected {present!r} and no {absent!r} in {text}")


def start_bucket() -> None:
    identity = {"name": "own", "credentials": [{"accessKey": "id", "secretKey": "key"}], "actions": ["Admin"]}
    pathlib.Path("s3.json").write_text(json.dumps({"identities": [identity]}))
    spawn(
        "weed server -dir=. -ip=127.0.0.1 -master.telemetry=false -master.peers=none -master.volumeSizeLimitMB=256"
        " -volume.max=32 -volume.minFreeSpace=0 -filer.localSocket=filer.sock"
        " -s3 -s3.config=s3.json -s3.localSocket=s3.sock"
    )

    def failure() -> object:
        request = urllib.request.Request("http://127.0.0.1:8888/buckets/bucket/first", b"x", method="PUT")
        try:
            urllib.request.urlopen(request).close()
        except OSError as error:
            return error
        return None

    until("the bucket exists", failure)


def files(kubelet: Kubelet) -> None:
    start_bucket()
    run(kubelet.binary, "init", "one=one.example", "--dir=files")
    region = Release(kubelet, "files/one")
    region.install(old_chart())
    region.wait_ready()
    region.write(1)

    create_secret("id", {"AWS_ACCESS_KEY_ID": "id"})
    create_secret("key", {"password": "key"})
    role = {"eks.amazonaws.com/role-arn": "role"}
    region.upgrade(
        redis={"enabled": True},
        backup=BUCKET | {"intervalSeconds": 2_592_000, "archiveIntervalSeconds": 1},
        extraEnvSecrets=["id"],
        env={"AWS_SECRET_ACCESS_KEY": {"secretKeyRef": {"name": "key", "key": "password"}}},
        serviceAccount={"annotations": role},
        podLabels={"own": "true"},
    )
    region.wait_ready()
    pod = kubelet.newest("one-0")
    expect("the pause", pod.container["lifecycle"], {"preStop": {"sleep": {"seconds": 5}}})
    expect("the label", pods()["one-0"]["metadata"]["labels"]["own"], "true")
    account = call("GET", f"{CORE}/serviceaccounts/{pod.spec['serviceAccountName']}")
    expect("the account has the role", role.items() <= account["metadata"]["annotations"].items(), True)
    [port] = call("GET", f"{CORE}/services/one-redis")["spec"]["ports"]
    redis = ["redis-cli", "-p", str(port["port"]), "--tls", "--cacert", "files/admin/ca.pem"]
    token = (region.admin / "token").read_text().strip()
    expect("Redis's answer", run(*redis, "-a", token, "PING"), "PONG\n")
    expect("Redis's answer without a token", run(*redis, "GET", "k").split()[0], "NOAUTH")
    kubelet.until("the backup is uploaded", lambda: "scheduled backup finished" in pod.log())
    # Only the archive has this write.
    region.write(2)
    region.wait_archived()

    region.upgrade(restore={"from": BACKUPS, "latest": True}, stopPauseSeconds=0)
    expect_job_waits()
    expect_exit(region.wait_job(), 4)
    region.upgrade(storage={"directory": "data-2"})
    expect_exit(region.wait_job(), 0)
    region.start_after_restore()
    expect("the restored item", region.read(), 2)
    region.write(3)
    region.upgrade(storage={"directory": ""})
    region.wait_ready()
    expect("the item in the former directory", region.read(), 2)
    # The first wait ends after the backup that may follow the restore, so again only an archive has the write.
    region.wait_archived()
    region.write(4)
    region.wait_archived()

    region.uninstall()
    claims = f"{CORE}/persistentvolumeclaims"
    call("DELETE", f"{claims}/data-one-0")
    kubelet.until("the volume is lost", lambda: not call("GET", claims)["items"])
    create_secret("s3", {"keys": "[default]\naws_access_key_id=id\naws_secret_access_key=key"})
    region.install(
        backup=BUCKET | {"enabled": True},
        restore={"from": BUCKET["s3Url"], "latest": True, "all": True},
        extraSecrets=["s3"],
        env={"TOMBOLO__BACKUP__S3_CREDENTIALS_FILE": "/etc/tombolo-secrets/s3/keys"},
    )
    expect_exit(region.wait_job(), 0)
    region.start_after_restore()
    expect("the item from the bucket", region.read(), 4)
    expect("the eviction of a single pod", evict("one-0"), 201)
    region.uninstall()
    expect("the volume's deletion", call("GET", f"{claims}/data-one-0")["metadata"].get("deletionTimestamp"), None)


def break_and_mend(region: Release) -> None:
    """The probe of the first upgrade asks a port on which nothing listens."""
    former = region.kubelet.newest(region.name)
    region.upgrade(ports={"admin": 7499})
    region.kubelet.until("the broken pod runs", lambda: region.kubelet.newest(region.name) is not former)
    region.upgrade(ports={"admin": 7402})


def unready_pod(kubelet: Kubelet) -> None:
    run(kubelet.binary, "init", "new=new.example", "--dir=unready-new")
    region = Release(kubelet, "unready-new/new")
    region.install(stopPauseSeconds=0)
    region.wait_ready()
    break_and_mend(region)
    region.wait_ready()
    region.uninstall()

    run(kubelet.binary, "init", "old=old.example", "--dir=unready-old")
    region = Release(kubelet, "unready-old/old")
    region.install(old_chart(), stopPauseSeconds=0)
    region.wait_ready()
    region.write(1)
    break_and_mend(region)
    region.upgrade_by_steps(podManagementPolicy="Parallel")
    region.wait_ready()
    expect("the item", region.read(), 1)
    region.uninstall()


def founders(kubelet: Kubelet) -> None:
    run(kubelet.binary, "init", "first=127.0.0.1:7403", "second=127.0.0.1:7413", "--dir=founders")
    first = Release(kubelet, "founders/first")
    first.install(stopPauseSeconds=0)
    first.tombolo("members")
    health = [str(kubelet.binary), "health", "--config=founders/first/tombolo.toml"]
    refusal = subprocess.run(health, capture_output=True, text=True, check=False).stderr
    expect(f"the lone founder waits, by {refusal!r}", "began empty" in refusal, True)
    for listener, is_published in {"replication": True, "admin": True, "api": False}.items():
        spec = call("GET", f"{CORE}/services/first-{listener}")["spec"]
        expect(f"the Service {listener} leads to it", spec.get("publishNotReadyAddresses", False), is_published)

    second = Release(kubelet, "founders/second", 7411)
    second.install(ports={"api": 7411, "admin": 7412, "replication": 7413}, stopPauseSeconds=0)
    first.wait_ready()
    second.wait_ready()
    first.write(1, copies=2)
    second.uninstall()
    first.uninstall()


def larger_volume(kubelet: Kubelet) -> None:
    growing = {"metadata": {"name": "growing"}, "provisioner": "example.com/own", "allowVolumeExpansion": True}
    call("POST", "/apis/storage.k8s.io/v1/storageclasses", growing)
    create_volume("volume-growing", "growing")
    run(kubelet.binary, "init", "grow=grow.example", "--dir=larger")
    region = Release(kubelet, "larger/grow")
    region.install(storage={"className": "growing", "size": "1024Mi"}, stopPauseSeconds=0)
    region.wait_ready()
    pod = pods()["grow-0"]["metadata"]["uid"]
    # Kubernetes has stored this size as 1Gi.
    region.upgrade()
    for storage, error in [({"size": "1G"}, "cannot shrink"), ({"className": "other"}, "cannot change its class")]:
        expect(f"the error says {error!r}", error in region.refusal(storage=storage), True)
    region.upgrade_by_steps(storage={"size": "0.5Ti"})
    region.upgrade()
    region.wait_ready()
    claim = call("GET", f"{CORE}/persistentvolumeclaims/data-grow-0")
    expect("the claim's size", claim["spec"]["resources"]["requests"]["storage"], "512Gi")
    expect("the pod", pods()["grow-0"]["metadata"]["uid"], pod)
    region.uninstall()


def issue(names: str, key_command: str) -> dict[str, str]:
    """Returns a Secret in the shape of cert-manager's: no subject, critical names, and a key that is not PKCS #8."""
    key = run("openssl", *key_command.split())
    request = (
        "req -x509 -key /dev/stdin -config /dev/null -subj / -days 90 -CA tls/admin/ca.pem -CAkey tls/admin/ca.key"
        f" -addext subjectAltName=critical,{names} -addext basicConstraints=critical,CA:FALSE"
        " -addext keyUsage=critical,digitalSignature -addext extendedKeyUsage=serverAuth,clientAuth"
    )
    certificate = run("openssl", *request.split(), stdin=key)
    return {"tls.key": key, "tls.crt": certificate, "ca.crt": pathlib.Path("tls/admin/ca.pem").read_text()}


def certificates(kubelet: Kubelet) -> None:
    def is_shown(port: int, secret: dict[str, str]) -> bool:
        return ssl.get_server_certificate(("127.0.0.1", port)) == secret["tls.crt"]

    rsa = "genrsa -traditional 2048"
    ecdsa = "ecparam -genkey -noout -name prime256v1"
    names = "URI:tombolo://tombolo/east,IP:127.0.0.1"
    run(kubelet.binary, "init", "east=127.0.0.1", "--dir=tls")
    east = Release(kubelet, "tls/east")
    first = issue(names, rsa)
    create_secret("east-tls", first)
    east.install(tls={"secret": "east-tls"}, stopPauseSeconds=0)
    east.write(1)
    expect("the Secret's certificate is shown", is_shown(7401, first), True)
    renewed = issue(names, ecdsa)
    call("PATCH", f"{CORE}/secrets/east-tls", {"stringData": renewed})
    kubelet.until("the renewed certificate is shown", lambda: is_shown(7401, renewed))

    run(kubelet.binary, "init", "--add", "west=127.0.0.1", "--dir=tls")
    west = Release(kubelet, "tls/west", 7411)
    public = issue("IP:127.0.0.1", rsa)
    create_secret("west-tls", issue("URI:tombolo://tombolo/west", rsa))
    create_secret("public", public)
    ports = {"api": 7411, "admin": 7412, "replication": 7413}
    west.install(tls={"secret": "west-tls", "httpsSecret": "public"}, ports=ports, stopPauseSeconds=0)
    east.tombolo("members add west 127.0.0.1:7413")
    west.wait_ready()
    expect("the item in the added region", west.read(), 1)
    expect("the certificate for clients is shown", is_shown(7411, public), True)
    west.write(2, copies=2)
    west.uninstall()
    east.uninstall()


def budget() -> Any:
    return call("GET", "/apis/policy/v1/namespaces/default/poddisruptionbudgets/db")["status"]


def database(kubelet: Kubelet) -> None:
    run(kubelet.binary, "init", "db=db.example", "--dir=database", f"--backup-dir={BACKUPS}")
    region = Release(kubelet, "database/db")
    env = {"TOMBOLO__STORAGE__SINGLE_COPY": "true"}
    for listener, port in {"API": 7401, "ADMIN": 7402, "REPLICATION": 7403}.items():
        env[f"TOMBOLO__LISTEN__{listener}"] = f"$(TOMBOLO__STORAGE__NODE_HOST):{port}"
    programs = postgres.find_programs()
    with postgres.server(programs, 5432, pathlib.Path("postgres.log")) as url:
        create_secret("url", {"url": url})
        region.install(old_chart(), database={"urlSecret": "url"}, env=env)
        region.wait_ready()
        region.write(1)
        region.upgrade()
        region.wait_ready()
        expect("the machines", sorted(pod["spec"]["nodeName"] for pod in pods().values()), ["large", "small"])
        kubelet.until("a drain evicts one node", lambda: evict("db-0") == 201)
        expect("the eviction of the other node", evict("db-1"), 429)
        kubelet.until("the drain goes on", lambda: evict("db-1") == 201)
        evicted = kubelet.newest("db-1")
        kubelet.until("the node is replaced", lambda: kubelet.newest("db-1") is not evicted)
        region.wait_ready()

        region.tombolo(f"backup {BACKUPS}/monday")
        region.write(2)
        [backup] = pathlib.Path().glob("volume-*/backups/monday")
        claim = call("GET", f"/api/v1/persistentvolumes/{backup.parts[0]}")["spec"]["claimRef"]["name"]
        region.upgrade(restore={"from": f"{BACKUPS}/monday", "node": int(claim[-1])}, stopPauseSeconds=0)
        expect_job_waits()
        expect_exit(region.wait_job(), 4)
        run(programs / "psql", url, "-c", "CREATE DATABASE postgres2")
        create_secret("url-2", {"url": f"{url}2"})
        region.upgrade(database={"urlSecret": "url-2"}, storage={"directory": "data-2"})
        expect_exit(region.wait_job(), 0)
        region.start_after_restore()
        expect("the restored item", region.read(), 1)
    kubelet.until("no node is ready without the database", lambda: budget()["currentHealthy"] == 0)
    expect("the evictions of nodes that are not ready", [evict("db-0"), evict("db-1")], [201, 201])
    region.uninstall()


ALL = [values, files, unready_pod, founders, larger_volume, certificates, database]

"""These tests use the installed pytest plugin as an application's tests do."""

import asyncio
import os
import signal
import subprocess
import sys

import pytest
from tombolo import Refused
from tombolo.testing import ClusterError, start_cluster

from faults import until

FORGETFUL = """
from tombolo.testing import start_cluster
cluster = start_cluster(regions=["us-east"])
print(cluster.directory, f"/proc/{cluster.regions[0].pid}", flush=True)
input()
"""


@pytest.fixture
def tombolo_options():
    return {"regions": ["us-east"], "settings": 'jwt.key_prefix = "{sub}/"'}


@pytest.mark.tombolo(regions=["us-east", "eu-west", "ap-southeast"])
def test_a_region_that_is_cut_off_keeps_its_writes_until_it_returns(tombolo_cluster):
    far = tombolo_cluster.client("ap-southeast")
    far.define_table("hits", {"type": "counter"})
    tombolo_cluster.cut("eu-west")
    tombolo_cluster.client("eu-west").patch("hits", "a", {"increment": 1})
    with pytest.raises(ClusterError, match="while a link is cut"):
        tombolo_cluster.converged(timeout_s=0.1)
    tombolo_cluster.kill("eu-west")
    tombolo_cluster.heal("eu-west")
    tombolo_cluster.converged()
    assert far.get("hits", "a") is None
    tombolo_cluster.restart("eu-west")
    tombolo_cluster.converged()
    assert far.get("hits", "a")["value"] == 1


@pytest.mark.tombolo(tls=True)
def test_a_signed_jwt_has_the_rights_that_the_settings_give_it(tombolo_cluster):
    tombolo_cluster.client().define_table("notes", {"type": "register"})
    ann = tombolo_cluster.client(token=tombolo_cluster.sign_jwt({"sub": "ann", "scope": "read write"}))
    ann.put("notes", "ann/1", 1)
    with pytest.raises(Refused) as refusal:
        ann.put("notes", "bob/1", 1)
    assert refusal.value.status == 403

    async def read():
        async with tombolo_cluster.async_client("us-east") as db:
            return await db.get("notes", "ann/1")

    assert asyncio.run(read())["value"] == 1


def test_no_other_cluster_takes_the_ports_of_a_stopped_region(tombolo_cluster):
    port = int(tombolo_cluster.urls[0].rpartition(":")[2])
    tombolo_cluster.stop("us-east")
    with pytest.raises(ClusterError, match="too few ports are free"):
        start_cluster(regions=["us-east"], ports=f"{port - 1}-{port + 8}")


def test_the_settings_in_the_environment_are_ignored(monkeypatch, tmp_path):
    monkeypatch.setenv("TOMBOLO__REGION__DATA_DIR", str(tmp_path))
    with start_cluster(regions=["us-east"]) as cluster:
        assert not any(tmp_path.iterdir())
    assert not cluster.directory.exists()


@pytest.mark.parametrize(
    ("options", "cause"),
    [
        ({"binary": "./absent"}, "TOMBOLO_BIN"),
        ({"regions": []}, "1 to 9 regions"),
        ({"regions": ["mars"]}, "unknown region mars"),
        ({"ports": "many"}, "no range"),
        ({"settings": "[http"}, "not TOML"),
        ({"settings": "region.data_dir = 'a'"}, "sets region.data_dir itself"),
        ({"tokens": True, "settings": "jwt.jwks = 'absent.json'"}, "has ended .*absent.json"),
    ],
)
def test_a_failed_start_names_its_cause_and_leaves_nothing(options, cause, monkeypatch, tmp_path):
    monkeypatch.setenv("TMPDIR", str(tmp_path))
    with pytest.raises(ClusterError, match=cause):
        start_cluster(**options)
    assert not any(tmp_path.iterdir())


def test_nothing_stays_after_the_process_group_of_a_test_is_killed():
    command = [sys.executable, "-c", FORGETFUL]
    with subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE, start_new_session=True) as test:
        paths = test.stdout.readline().split()
        assert [os.path.exists(path) for path in paths] == [True, True]
        os.killpg(test.pid, signal.SIGKILL)
    until(lambda: not any(map(os.path.exists, paths)))

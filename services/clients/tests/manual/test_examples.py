"""These tests run the manual's examples as a reader would, and compare their output with the page.

Each language of a page gets a fresh demo. CONTRIBUTING.md says which blocks are run.
"""

import json
import os
import re
import subprocess
import sys
import tempfile
import textwrap
import time
import unittest
import urllib.request
from pathlib import Path

from tombolo.testing import start_cluster

from demo import BINARY, demo

ROOT = Path(os.environ["TOMBOLO_ROOT"])
CLIENTS = ROOT / "services/clients"
# These pages show excerpts of an application, which has its own tests.
APPLICATIONS = {ROOT / "docs/build/tutorial.md": CLIENTS / "tracker", CLIENTS / "shop/README.md": CLIENTS / "shop"}
# The examples for operators need more than a demo, except those on growth.
PARTS = ("start", "concepts", "build", "use-with", "reference")
GROWTH = ROOT / "docs/operating/grow.md"
# These examples check behaviour that is too rare for the manual.
TRANSCRIPTS = CLIENTS / "tests/manual/transcripts"
TIMEOUT_S = 120
PORT = re.compile(r'(localhost:|"localhost", |127\.0\.0\.1:|-p |port=)(74\d\d)')

# This makes a command print what a terminal would show.
TERMINAL = 'exec 2>&1; curl() { command curl -sS "$@"; }; redis-cli() { command redis-cli --no-raw "$@"; }; '

REGIONS = '["http://localhost:7401", "http://localhost:7411", "http://localhost:7421"]'
PRELUDES = {
    "python": f"from tombolo import Client\ndb = Client({REGIONS})\n",
    "ts": f'import {{ Client }} from "tombolo";\nconst db = new Client({REGIONS});\n',
}
# An operator makes each change of a table. The application then checks the table itself, as it does at every start.
OPERATORS = {
    "python": """import tombolo
operator = tombolo.Client(URLS, token=TOKEN)
def ensure_table(name, definition):
    operator.ensure_table(name, definition)
    return db.ensure_table(name, definition)
""",
    "ts": """import * as tombolo from "tombolo";
const operator = new tombolo.Client(URLS, { token: TOKEN });
const ensureTable: typeof operator.ensureTable = async (name, definition) => {
    await operator.ensureTable(name, definition);
    return db.ensureTable(name, definition);
};
""",
}


def pages():
    return [page for part in PARTS for page in sorted((ROOT / "docs" / part).rglob("*.md"))]


def blocks(page, language):
    # The process test `getting_started` follows the rest of that page, because it kills and restarts regions.
    text = page.read_text().partition("\n## Lose a region\n")[0]
    return re.findall(rf"^```{language}\n(.*?)^```", text, re.MULTILINE | re.DOTALL)


def steps(page):
    """Yields each command of the console blocks, with the output shown below it."""
    for block in blocks(page, "console"):
        for step in f"\n{block}".replace("\\\n", " ").split("\n$ ")[1:]:
            command, _, shown = step.partition("\n")
            yield command, shown.rstrip()


def demo_for(page):
    """Returns a demo with the regions that the page starts, or else with the usual ones."""
    regions = re.search(r"^tombolo demo (--regions) (\S+)$", page.read_text(), re.MULTILINE)
    return demo("--wan", "none", *(regions.groups() if regions else ()))


def on_ports_of(cluster, code):
    offset = int(cluster.urls[0].rpartition(":")[2]) - 7401
    return PORT.sub(lambda match: f"{match[1]}{int(match[2]) + offset}", code)


def with_client(language, code):
    has_client = language not in PRELUDES or re.search(r"^(const )?db = ", code, re.MULTILINE)
    return code if has_client else PRELUDES[language] + code


def as_application(language, code, cluster):
    """Gives each client of the program the token that docs/operating/security.md advises for an application."""
    admin_url = cluster.regions[0].admin_url
    create = [BINARY, "tokens", "create", "app", "--scopes", "read,write", "--admin-url", admin_url]
    environment = os.environ | {"TOMBOLO_TOKEN": cluster.token}
    token = subprocess.run(create, env=environment, capture_output=True, text=True, check=True).stdout.strip()
    cluster.converged()
    client = r'(Client\((?:\[.*?\]|".*?"))'
    if language == "python":
        code = re.sub(client, rf'\1, token="{token}"', code)
    else:
        code = re.sub(client + r"\)", r"\1, { })", code)
        code = re.sub(client + ", {", rf'\1, {{ token: "{token}",', code)
    code = re.sub(r"\bdb\.(?=(define|alter|drop)_?[tT]able)", "operator.", code)
    code = re.sub(r"\bdb\.(?=ensure_?[tT]able)", "", code)
    code = re.sub(r"http://localhost:74(\d)1", lambda match: cluster.urls[int(match[1])], code)
    operator = OPERATORS[language].replace("URLS", json.dumps(cluster.urls))
    return operator.replace("TOKEN", json.dumps(cluster.token)) + code


def run(command, cluster, folder, code=""):
    environment = os.environ | {"PATH": f"{Path(BINARY).parent}:{os.environ['PATH']}", "TOMBOLO_URL": cluster.urls[0]}
    return subprocess.run(
        command, input=code, cwd=folder, env=environment, capture_output=True, text=True, timeout=TIMEOUT_S
    )


def ask(url, path):
    with urllib.request.urlopen(url + path, timeout=TIMEOUT_S) as answer:
        return json.load(answer)


def has_elected(cluster):
    return all(ask(url, "/v1/members")["agreement"]["leader"] for url in cluster.admin_urls)


def is_at_rest(cluster):
    """Returns true once each link is paused at both ends, or is up and joins regions with the same changes."""
    regions = {}
    for url in cluster.admin_urls:
        region = ask(url, "/v1/region")
        links = {link["peer"]: link for link in ask(url, "/v1/links")["links"]}
        regions[region["region"]] = (region["version_vector"], links)
    for name, (vector, links) in regions.items():
        for peer, link in links.items():
            peer_vector, peer_links = regions[peer]
            is_paused = link["state"] == peer_links[name]["state"] == "paused"
            is_up = link["state"] == "up" and all(breaker["state"] == "closed" for breaker in link["breakers"])
            if not is_paused and not (is_up and vector == peer_vector):
                return False
    return True


def wait_until(condition, cluster):
    deadline_s = time.monotonic() + TIMEOUT_S
    while not condition(cluster):
        if time.monotonic() > deadline_s:
            raise TimeoutError(condition.__name__)
        time.sleep(0.02)


class Examples(unittest.TestCase):
    def follow(self, command, shown, cluster, folder):
        pattern = re.compile(".*".join(map(re.escape, shown.split("…"))), re.DOTALL)
        is_read = re.fullmatch(r"curl '?localhost:\S+", command)
        deadline_s = time.monotonic() + TIMEOUT_S
        while True:
            # A reader takes longer to type a command than replication takes.
            wait_until(is_at_rest, cluster)
            result = run(["bash", "-c", TERMINAL + on_ports_of(cluster, command)], cluster, folder)
            # A read may wait for work in the background, such as an index. All else runs once.
            if pattern.fullmatch(result.stdout.rstrip()) or not is_read or time.monotonic() > deadline_s:
                break
        self.assertTrue(pattern.fullmatch(result.stdout.rstrip()), f"$ {command}\n{result.stdout}")
        if shown in ("", "…"):
            self.assertEqual(result.returncode, 0, f"$ {command}\n{result.stdout}")

    def test_each_command_prints_what_the_page_shows(self):
        shown = [ROOT / "README.md", *pages(), GROWTH, *sorted(TRANSCRIPTS.glob("*.md"))]
        shown = [page for page in shown if blocks(page, "console")]
        self.assertTrue(shown)
        for page in shown:
            with self.subTest(str(page)), demo_for(page) as cluster, tempfile.TemporaryDirectory() as folder:
                wait_until(has_elected, cluster)
                for command, output in steps(page):
                    self.follow(command, output, cluster, folder)

    def run_program(self, language, program, cluster):
        # Node finds the installed client from a folder below this one.
        with tempfile.TemporaryDirectory(dir=".") as folder:
            if "\ndef test_" in program:
                Path(folder, "test_page.py").write_text(program)
                result = run(["bash", "-c", '"$0" -m pytest >&2', sys.executable], cluster, folder)
            elif language == "python":
                result = run([sys.executable, "-"], cluster, folder, program)
            elif language == "js":
                result = run(["node", "--input-type=module"], cluster, folder, program)
            else:
                Path(folder, "page.mts").write_text(program)
                options = "--ignoreConfig --strict --skipLibCheck --target es2022 --module nodenext --types node"
                script = f"../node_modules/.bin/tsc {options} page.mts && node page.mjs"
                result = run(["bash", "-c", script], cluster, folder)
        self.assertEqual(result.returncode, 0, result.stdout + result.stderr)
        shown = re.findall(r"(?:print|console\.log)\(.*(?:  #| //) (.*)", program)
        self.assertEqual(result.stdout.splitlines(), shown)

    def test_each_program_prints_what_its_comments_say(self):
        shown = [page for page in pages() if page not in APPLICATIONS]
        programs = [(page, language) for page in shown for language in PRELUDES if blocks(page, language)]
        self.assertTrue(programs)
        programs += [(CLIENTS / "python/README.md", "python"), (CLIENTS / "typescript/README.md", "js")]
        for page, language in programs:
            with self.subTest(str(page), language=language), demo("--wan", "none") as cluster:
                self.assertTrue(blocks(page, language))
                wait_until(has_elected, cluster)
                code = with_client(language, "".join(blocks(page, language)))
                self.run_program(language, on_ports_of(cluster, code), cluster)

    def test_each_program_for_applications_works_with_the_token_of_an_application(self):
        # The page on testing starts clusters of its own.
        others = [*APPLICATIONS, ROOT / "docs/build/testing.md"]
        shown = [page for page in pages() if page.parent.name == "build" and page not in others]
        programs = [(page, language) for page in shown for language in PRELUDES if blocks(page, language)]
        self.assertTrue(programs)
        for page, language in programs:
            with self.subTest(str(page), language=language), start_cluster(tokens=True) as cluster:
                code = with_client(language, "".join(blocks(page, language)))
                self.run_program(language, as_application(language, code, cluster), cluster)

    def test_each_excerpt_is_in_its_application(self):
        for page, folder in APPLICATIONS.items():
            code = "".join(path.read_text() for path in folder.iterdir() if path.is_file() and path != page)
            excerpts = blocks(page, "(?:python|js|json|toml)")
            self.assertTrue(excerpts)
            for excerpt in excerpts:
                is_found = any(textwrap.indent(excerpt, " " * width) in code for width in range(0, 13, 2))
                self.assertTrue(is_found, f"the {folder.name} lacks this excerpt:\n{excerpt}")

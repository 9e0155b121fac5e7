"""Runs the three recipes of README.md from its text, and then the commands of the trial's notes."""

import contextlib
import json
import os
import re
import signal
import subprocess
import tempfile
import urllib.request
from collections.abc import Iterator
from pathlib import Path

import chart
import readme_page
from genuine import Kubernetes, Pod
from shell import say, until

# The cluster exists, and its nodes have the chart's default image. As kind does, this selects where commands go.
STAND_INS = f"""
docker() {{ :; }}
kind() {{ [ "$1" != create ] || kubectl config set-context --current --namespace {chart.NAMESPACE}; }}
"""
# After its commands, a shell and its port forwards stay until they are killed.
END = "end of the commands"


def readme(kubernetes: Kubernetes) -> None:
    """The release is `mail`, as on the page."""
    with tempfile.NamedTemporaryFile("w") as config:
        config.write(Path(kubernetes.cluster.environment["KUBECONFIG"]).read_text())
        config.flush()
        path = f"{Path(os.environ['HELM']).parent}:{os.environ['PATH']}"
        environment = kubernetes.cluster.environment | {"PATH": path, "KUBECONFIG": config.name}
        follow_recipes(kubernetes, environment)
        follow_notes(kubernetes, environment)
    restarted = [pod.name for pod in serving(kubernetes) if kubernetes.restarts(pod)]
    assert not restarted, f"restarted, perhaps for lack of memory: {restarted}"
    add_alias(kubernetes)


def serving(release: Kubernetes) -> set[Pod]:
    return {pod for pod in release.pods.values() if pod.component in (*chart.ROLES, "jaeger")}


def follow_recipes(release: Kubernetes, environment: dict[str, str]) -> None:
    """Nothing waits between two recipes, as when a reader pastes them."""
    deploy, scale, trace = readme_page.recipes().values()
    with contextlib.ExitStack() as shells:
        tested = shells.enter_context(shell(STAND_INS + deploy, environment))
        before = serving(release)
        shells.enter_context(shell(scale, environment))
        history = shells.enter_context(shell(trace, environment))
        assert "delivered" in history, f"the history shows no delivery: {history}"
        await_traces(tested, 1)
        await_traces(history, 1)
    release.settled()
    after = serving(release)
    assert before <= after, f"scaling has replaced {before - after}"
    assert [pod.component for pod in after - before] == ["ingress"] * 2, f"scaling has added {after - before}"
    say("readme: the three recipes passed")


def follow_notes(release: Kubernetes, environment: dict[str, str]) -> None:
    commands = re.findall(r"(?m)^   (\S.*)$", release.helm("get", "notes", release.release))
    with shell("\n".join(commands), environment) as printed:
        assert "It works." in printed, f"the message was not read: {printed}"
        # The test's message, the recipe's, and that of the notes.
        await_traces(printed, 3)
    say(f"readme: {len(commands)} commands of the notes passed")


def add_alias(release: Kubernetes) -> None:
    def passwords() -> dict[str, str]:
        return json.loads(release.kubectl("get", "secret", f"{release.release}-postino-passwords", "-o=json"))["data"]

    before = passwords()
    aliases = json.dumps([{"address": "info@example.org", "targets": ["bob@example.org"]}])
    options = ("--reset-then-reuse-values", "--set-json", f"provision.aliases={aliases}", "--wait", "--wait-for-jobs")
    release.helm("upgrade", release.release, chart.CHART, *options)
    assert passwords() == before, "the upgrade changed the passwords"
    assert "info@example.org" in release.exec("store-0", "postino", "alias", "list"), "the upgrade added no alias"
    say("readme: an upgrade added an alias and kept the passwords")


@contextlib.contextmanager
def shell(commands: str, environment: dict[str, str]) -> Iterator[str]:
    """Runs the commands in the clone, and gives their output. Background commands run until the context ends."""
    script = "\n".join(["set -e -o pipefail", commands, f"echo {END}", "wait"])
    with tempfile.NamedTemporaryFile("r") as log, open(log.name, "a") as output:
        printed = Path(log.name).read_text
        streams = {"stdin": subprocess.DEVNULL, "stdout": output, "stderr": output}
        bash = subprocess.Popen(
            ["bash", "-c", script], cwd=chart.TOP, env=environment, start_new_session=True, **streams
        )
        try:
            until("the commands end", lambda: bash.poll() is not None or END in printed(), 600, seen=printed)
            assert END in printed(), f"a command failed:\n{commands}\n{printed()}"
            yield printed()
        finally:
            with contextlib.suppress(ProcessLookupError):
                os.killpg(bash.pid, signal.SIGKILL)
            bash.wait()


def await_traces(printed: str, count: int) -> None:
    """The output must have so many URLs of traces, and Jaeger must get each trace."""
    urls = set(re.findall(r"(?m)^ *(?:trace|jaeger) +(http://localhost:16686/trace/[0-9a-f]{32})$", printed))
    assert len(urls) == count, f"not {count} traces: {printed}"
    wanted = {"postino-ingress", "postino-store"}
    until("the traces have arrived", lambda: all(wanted <= services(url) for url in urls), seen=lambda: printed)


def services(page):
    """The services that have spans in the trace of this page. Jaeger serves the page itself for any id."""
    try:
        with urllib.request.urlopen(page.replace("/trace/", "/api/traces/"), timeout=5) as response:
            (trace,) = json.load(response)["data"]
    except OSError:
        return set()
    return {process["serviceName"] for process in trace["processes"].values()}

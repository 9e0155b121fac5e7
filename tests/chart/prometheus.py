"""A Prometheus that scrapes processes as the chart's PodMonitor has it done."""
import json
import subprocess
import tempfile

import ports
import processes


def start(stack, program, pods, seconds):
    """Until the stack ends, with a scrape every so many seconds; its API. `pods` gives addresses by names."""
    scratch = stack.enter_context(tempfile.TemporaryDirectory())
    targets = [{"targets": [address], "labels": {"namespace": "post", "pod": name, "instance": name}} for name, address in pods.items()]
    # JSON is YAML, too.
    with open(f"{scratch}/prometheus.yml", "w") as file:
        json.dump({"global": {"scrape_interval": f"{seconds}s"},
                   "scrape_configs": [{"job_name": "postino", "static_configs": targets}]}, file)
    port, = ports.reserve(1)
    log = stack.enter_context(open(f"{scratch}/log", "w"))
    stack.callback(processes.end, subprocess.Popen(
        [program, f"--config.file={scratch}/prometheus.yml", f"--storage.tsdb.path={scratch}/data",
         f"--web.listen-address=127.0.0.1:{port}", "--enable-feature=exemplar-storage"], stdin=subprocess.DEVNULL, stdout=log, stderr=log))
    return f"http://127.0.0.1:{port}/api/v1"

"""Runs Jaeger with the configuration and the environment of the chart's pod, on other addresses and with web pages.

usage: serve.py BINARY PAGES OTLP-ADDRESS UI-ADDRESS QUERY-GRPC-ADDRESS
"""

import json
import os
import sys

import chart


def main() -> None:
    binary, pages, otlp, ui, grpc = sys.argv[1:]
    objects = chart.rendered({"jaeger": {"enabled": True}})
    config = chart.named(objects, "ConfigMap", "-jaeger")["data"]["jaeger.yaml"]
    (container,) = chart.named(objects, "Deployment", "-jaeger")["spec"]["template"]["spec"]["containers"]
    query = {"http": {"endpoint": ui}, "grpc": {"endpoint": grpc}, "ui": {"assets_path": pages}}
    # Jaeger's own traces and metrics use fixed ports.
    local = {
        "receivers": {"otlp": {"protocols": {"grpc": {"endpoint": otlp}}}},
        "extensions": {"jaeger_query": query | {"enable_tracing": False}},
        "service": {"telemetry": {"metrics": {"level": "none"}, "logs": {"level": "warn"}}},
    }
    environment = {variable["name"]: variable["value"] for variable in container.get("env", [])}
    os.execve(binary, [binary, f"--config=yaml:{config}", f"--config=yaml:{json.dumps(local)}"], environment)


if __name__ == "__main__":
    main()

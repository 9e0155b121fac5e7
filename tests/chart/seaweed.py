"""A real S3 server on loopback: SeaweedFS, started as in tests/src/bucket.rs."""

import contextlib
import json
import os
import subprocess
import tempfile

import ports
import processes

SERVERS = os.environ.get("POSTINO_SERVERS") or os.path.expanduser("~/.cache/postino-servers")
PROGRAM = f"{SERVERS}/seaweedfs/bin/weed"
MISSING = "there is no SeaweedFS: deploy/packages.sh test"
KEY_ID, SECRET = "POSTINOTESTKEY", "postino/test+secret"
FLAGS = (
    "-ip=127.0.0.1",
    "-ip.bind=127.0.0.1",
    "-master.telemetry=false",
    "-master.peers=none",
    "-master.volumeSizeLimitMB=1024",
    "-volume.max=64",
    "-volume.minFreeSpace=0",
    "-filer",
    "-s3",
    "-s3.iam=false",
    "-s3.port.iceberg=0",
    "-s3.config=s3.json",
    "-filer.localSocket=filer.sock",
    "-s3.localSocket=s3.sock",
)


def remove(path):
    with contextlib.suppress(FileNotFoundError):
        os.remove(path)


def put(url, content=""):
    """Whether a bucket or an object was written."""
    return (
        subprocess.run(
            [
                "curl",
                "-sf",
                "--noproxy",
                "*",
                "--max-time",
                "30",
                "--aws-sigv4",
                "aws:amz:us-east-1:s3",
                "--user",
                f"{KEY_ID}:{SECRET}",
                "-H",
                "x-amz-content-sha256: UNSIGNED-PAYLOAD",
                "-X",
                "PUT",
                "--data-binary",
                content,
                url,
            ],
            capture_output=True,
            check=False,
        ).returncode
        == 0
    )


def start(stack, bucket):
    """Runs a server with this bucket until the stack ends. Returns its endpoint."""
    scratch = stack.enter_context(tempfile.TemporaryDirectory())
    identity = {"name": "postino", "credentials": [{"accessKey": KEY_ID, "secretKey": SECRET}], "actions": ["Admin"]}
    with open(f"{scratch}/s3.json", "w") as file:
        json.dump({"identities": [identity]}, file)
    listeners = {part: ports.reserve(2) for part in ("s3", "master", "volume", "filer")}
    flags = [*FLAGS, f"-dir={scratch}"]
    for part, (http, grpc) in listeners.items():
        flags += [f"-{part}.port={http}", f"-{part}.port.grpc={grpc}"]
        # The server has no flag that moves these sockets.
        stack.callback(remove, f"/tmp/seaweedfs-{part}-grpc-{grpc}.sock")
    server = stack.enter_context(
        subprocess.Popen(
            [PROGRAM, "-logtostderr=true", "server", *flags],
            cwd=scratch,
            env={"HOME": scratch, "WEED_MASTER_VOLUME_GROWTH_COPY_1": "1"},
            stdin=subprocess.DEVNULL,
            stdout=subprocess.DEVNULL,
            stderr=subprocess.DEVNULL,
        )
    )
    stack.callback(server.kill)
    endpoint = f"http://127.0.0.1:{listeners['s3'][0]}"
    processes.until("SeaweedFS creates the bucket", lambda: put(f"{endpoint}/{bucket}"), 90)
    # After its first write, SeaweedFS 4.18 holds writes until it has run for 15 s.
    for content in ("first", "second"):
        processes.until("SeaweedFS accepts writes", lambda content=content: put(f"{endpoint}/{bucket}/ready", content))
    return endpoint

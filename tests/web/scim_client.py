"""Runs scim2-tester. The argument is the URL of /scim/v2; $TOKEN is an admin token."""

import os
import sys

from httpx2 import Client
from scim2_client.engines.httpx2 import SyncSCIMClient
from scim2_tester import Status, check_server

headers = {"Authorization": f"Bearer {os.environ['TOKEN']}"}
http = Client(base_url=sys.argv[1], headers=headers, timeout=60, trust_env=False)
results = check_server(SyncSCIMClient(http), seed=1)
failed = [result for result in results if result.status not in (Status.SUCCESS, Status.COMPLIANT)]
for result in failed:
    print(result.status.name, result.title, result.reason, file=sys.stderr)
print(len(results))
sys.exit(1 if failed else 0)

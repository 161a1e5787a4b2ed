"""Stands in for `az network nic ip-config`, with the same options and query language."""

import argparse
import json
import os
import sys
import urllib.request

import jmespath

if sys.argv[1:] == ["account", "show"]:
    sys.exit(0)
assert sys.argv[1:4] == ["network", "nic", "ip-config"]
parser = argparse.ArgumentParser()
parser.add_argument("verb", choices=["list", "create", "delete"])
for option in "resource-group nic-name name private-ip-address query output".split():
    parser.add_argument("--" + option, default="")
a = parser.parse_args(sys.argv[4:])

url = f"{os.environ['API']}/{a.verb}/{a.resource_group}/{a.nic_name}?name={a.name}&address={a.private_ip_address}"
answer = urllib.request.urlopen(url)
if a.verb == "list":
    print(*jmespath.search(a.query, json.load(answer)), sep="\n")

#!/usr/bin/python3
"""usage: fence-proxmox.py HOST[,HOST...] VMID TOKEN_FILE CA_FILE off|on|status

Fence script for a virtual machine of Proxmox VE. It needs only Python 3; see docs/fencing.md.
Exit status 0 means success. For status, 0 means on, 2 means off, and 1 means unknown.
"""
import http.client
import json
import re
import ssl
import sys
import time
from urllib.parse import quote, urlsplit

# A machine that crashes during these tasks keeps their lock, but can't continue where it was.
HARMLESS_LOCKS = (None, "backup", "clone", "snapshot", "snapshot-delete")


class Host:
    def __init__(self, address, token, trust):
        self.address, self.token, self.trust = urlsplit("//" + address), token, trust

    def call(self, path, method="GET"):
        connection = http.client.HTTPSConnection(
            self.address.hostname, self.address.port or 8006, timeout=3, context=self.trust)
        connection.connect()
        connection.sock.settimeout(15)  # The host waits some seconds for a QEMU that hangs.
        connection.request(method, "/api2/json" + path, headers={"Authorization": "PVEAPIToken=" + self.token})
        response = connection.getresponse()
        if response.status != 200:
            reason = response.reason.replace(self.token.rpartition("=")[2], "***")
            raise RuntimeError(f"{response.status} {reason} ({path})")
        return json.load(response)["data"]


def connect(addresses, token, trust):
    """Returns the first host with a quorum. Any other may still list a machine that has moved."""
    failures = []
    for address in addresses.replace(",", " ").split():
        try:
            host = Host(address, token, trust)
            if all(row["quorate"] == 1 for row in host.call("/cluster/status") if row["type"] == "cluster"):
                return host
            failures.append(f"{address} has no quorum")
        except Exception as error:
            failures.append(f"{address}: {error}")
    raise RuntimeError("; ".join(failures))


def locate(host, vmid):
    """Returns the machine's node. The power state in this list is cached, so it is not used."""
    for row in host.call("/cluster/resources?type=vm"):
        if row["id"] == "qemu/" + vmid:
            return "/nodes/" + quote(row["node"])
    raise RuntimeError(f"there is no virtual machine {vmid}, or the token lacks VM.Audit on it")


def power(host, vm):
    """Asks the machine's own node. A paused or sleeping machine is "running" there."""
    state = host.call(vm + "/status/current")
    if state["status"] == "running":
        return "on"
    if state["status"] != "stopped":
        raise RuntimeError(f"unexpected status {state['status']!r}")
    # The saved memory outlasts "qm unlock", and the next start resumes from it.
    if state.get("lock") == "suspended" or "vmstate" in host.call(vm + "/config?current=1"):
        raise RuntimeError("the machine is hibernated; remove its saved state in Proxmox")
    if state.get("lock") not in HARMLESS_LOCKS:
        raise RuntimeError(f"the machine is locked ({state['lock']}), and may continue to run")
    return "off"


def await_task(host, node, task):
    """Reports a prompt failure, such as a lock. For a slow task, solevip polls the status."""
    deadline = time.monotonic() + 3
    while time.monotonic() < deadline:
        state = host.call(f"{node}/tasks/{quote(task)}/status")
        if state["status"] == "stopped":
            if not state["exitstatus"].startswith(("OK", "WARNINGS")):
                raise RuntimeError(state["exitstatus"])
            return
        time.sleep(0.2)


def read_secret(path):
    with open(path, "rb") as file:
        data = file.read()
    text = data.decode("utf-16" if data[:2] in (b"\xff\xfe", b"\xfe\xff") else "utf-8-sig", "replace")
    if "\0" in text or "\ufffd" in text:
        raise RuntimeError(f"{path} has an unknown encoding; save it as UTF-8")
    return text.rstrip("\r\n")


def main(addresses, vmid, token_file, ca_file, action):
    token = read_secret(token_file).strip()
    if not re.fullmatch(r"\S+@\S+!\S+=\S+", token):
        raise RuntimeError(f"{token_file} must have one line, USER@REALM!NAME=SECRET")
    trust = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
    try:
        trust.load_verify_locations(ca_file)
    except OSError as error:
        raise RuntimeError(f"{ca_file} has no certificate in PEM form: {error}")

    host = connect(addresses, token, trust)
    node = locate(host, vmid)
    vm = f"{node}/qemu/{vmid}"
    state = power(host, vm)
    if action == "status":
        return 2 if state == "off" else 0
    if state != action:
        await_task(host, node, host.call(vm + ("/status/stop" if action == "off" else "/status/start"), "POST"))
    return 0


if len(sys.argv) != 6 or sys.argv[5] not in ("off", "on", "status"):
    sys.exit(__doc__.splitlines()[0])
if "/" in sys.argv[1]:
    sys.exit("write each host as HOST or HOST:PORT, not as a URL")
try:
    sys.exit(main(*sys.argv[1:]))
except (OSError, RuntimeError) as failure:
    sys.exit(str(failure))
except (LookupError, TypeError, ValueError) as failure:
    sys.exit(f"unexpected answer or file: {failure}")

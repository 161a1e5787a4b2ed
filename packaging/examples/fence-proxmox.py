#!/usr/bin/python3
"""usage: fence-proxmox.py HOST[,HOST...] VMID TOKEN_FILE CA_FILE [--abort-backup] off|on|status

Fence script for a virtual machine of Proxmox VE. It needs only Python 3; see docs/fencing.md.
Exit status 0 means success. For status, 0 means on, 2 means off, and 1 means unknown.
off also succeeds for a machine that is off already, as solevip requires.

Proxmox refuses to stop a locked machine, and a backup locks it. With --abort-backup, off first ends the
backup's task, including the backups of any other guests in it. That needs Sys.Modify on /nodes.
"""
import contextlib
import http.client
import json
import os
import re
import ssl
import sys
import time
from urllib.parse import quote, urlsplit

# A machine that crashes during these tasks keeps their lock, but can't continue where it was.
HARMLESS_LOCKS = (None, "backup", "clone", "snapshot", "snapshot-delete")


class Refusal(RuntimeError):
    def __init__(self, status, text):
        super().__init__(text)
        self.status = status


class Locked(RuntimeError):
    pass


def report(kind, text):
    """Prints a line that solevip understands. It shows 80 characters of a lock's reason."""
    print(f"solevip: {kind}: {text}", file=sys.stderr)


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
            raise Refusal(response.status, f"{response.status} {reason} ({path})")
        return json.load(response)["data"]


def connect(addresses, token, trust):
    """Returns the first host with a quorum. Any other may still list a machine that has moved."""
    failures, refusals = [], 0
    for address in addresses.replace(",", " ").split():
        try:
            host = Host(address, token, trust)
            if all(row["quorate"] == 1 for row in host.call("/cluster/status") if row["type"] == "cluster"):
                return host
            failures.append(f"{address} has no quorum")
        except Exception as error:
            failures.append(f"{address}: {error}")
            refusals += isinstance(error, Refusal) and error.status == 401
    if refusals and refusals == len(failures):
        report("login-refused", "; ".join(failures))
    raise RuntimeError("; ".join(failures))


def locate(host, vmid):
    """Returns the machine's node. The power state in this list is cached, so it is not used."""
    for row in host.call("/cluster/resources?type=vm"):
        if row["id"] == "qemu/" + vmid:
            return "/nodes/" + quote(row["node"])
    raise RuntimeError(f"there is no virtual machine {vmid}, or the token lacks VM.Audit on it")


def power(host, vm, state):
    """Judges the status from the machine's own node. A paused or sleeping machine is "running" there."""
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
    """Raises a prompt failure, and returns whether the task has ended. If not, solevip polls the status."""
    deadline = time.monotonic() + 3
    while time.monotonic() < deadline:
        state = host.call(f"{node}/tasks/{quote(task)}/status")
        if state["status"] == "stopped":
            if not state["exitstatus"].startswith(("OK", "WARNINGS")):
                raise (Locked if "is locked (" in state["exitstatus"] else RuntimeError)(state["exitstatus"])
            return True
        time.sleep(0.2)
    return False


def active_tasks(host, node, kind):
    return host.call(f"{node}/tasks?source=active&typefilter={kind}")


def may_end_tasks(host, node):
    return "Sys.Modify" in host.call("/access/permissions?path=" + node).get(node, {})


def find_backup(host, node, vmid):
    """Returns the task that is backing the machine up, or raises why that can't be aborted."""
    if not may_end_tasks(host, node):
        raise Locked(f"the VM is locked (backup); aborting needs Sys.Modify on {node}")
    # Only the log tells. A task for several guests has no id, and one with this id may wait for its turn.
    for task in active_tasks(host, node, "vzdump"):
        log = "\n".join(line["t"] for line in host.call(f"{node}/tasks/{quote(task['upid'])}/log?limit=1000000"))
        if re.findall(r"^\w+: (Starting |Finished |)Backup of VM (\d+)", log, re.M)[-1:] == [("Starting ", vmid)]:
            return task["upid"]
    raise Locked(f"the VM is locked (backup), but no backup runs; try: qm unlock {vmid}")


def check_lock(host, node, vmid, lock, abort):
    """Raises Locked if a stop would be refused. Otherwise it returns the task to end first, if any."""
    if lock == "backup" and abort:
        return find_backup(host, node, vmid)
    if lock:
        raise Locked(f"the VM is locked ({lock})")
    return None


def abort_backup(host, node, vm, task):
    host.call(f"{node}/tasks/{quote(task)}", "DELETE")
    deadline = time.monotonic() + 10
    while host.call(vm + "/status/current").get("lock"):
        if time.monotonic() > deadline:
            raise Locked("the VM is still locked, although its backup was aborted")
        time.sleep(0.2)


def stop(host, node, vmid, state, abort):
    vm = f"{node}/qemu/{vmid}"
    # A locked machine gets no stop: under HA, the failure would put its resource into the error state.
    backup = check_lock(host, node, vmid, state.get("lock"), abort)
    if backup:
        abort_backup(host, node, vm, backup)
    # A Shutdown task that waits for a hung guest keeps the stop waiting. HA refuses to overrule one.
    path, shutdown = vm + "/status/stop", False
    if not state.get("ha", {}).get("managed"):
        with contextlib.suppress(Refusal):
            shutdown = any(task.get("id") == vmid for task in active_tasks(host, node, "qmshutdown"))
    try:
        task = host.call(path + ("?overrule-shutdown=1" if shutdown else ""), "POST")
    except Refusal as refusal:
        if not shutdown or refusal.status != 400:
            raise
        task = host.call(path, "POST")  # Releases before 8.2 lack the parameter.
    if not await_task(host, node, task) and shutdown and not may_end_tasks(host, node):
        raise Locked(f"a Shutdown task delays the stop; ending it needs Sys.Modify on {node}")


def covers(host, job, vmid):
    """Proxmox lists a job's guests itself, because a pool's members are hidden from the token."""
    guests = host.call(f"/cluster/backup/{quote(job['id'], safe='')}/included_volumes")["children"]
    return any(str(guest["id"]) == vmid for guest in guests)


def backup_warning(host, node, vmid, abort):
    try:
        jobs = [f"{job['id']} ({job.get('schedule', 'no schedule')})" for job in host.call("/cluster/backup") or []
                if int(job.get("enabled", 1)) and covers(host, job, vmid)]
        if not jobs or abort and may_end_tasks(host, node):
            return None
    except (OSError, Refusal) as error:
        return f"could not check for backup jobs, during which VM {vmid} can't be fenced: {error}"
    remedy = f"give the token Sys.Modify on {node}" if abort else "add --abort-backup to the script's arguments"
    return (f"VM {vmid} can't be fenced while the backup job {' or '.join(jobs)} copies it, so a failover would wait "
            f"for that backup; to abort the job instead, {remedy}")


def read_secret(path):
    with open(path, "rb") as file:
        data = file.read()
    text = data.decode("utf-16" if data[:2] in (b"\xff\xfe", b"\xfe\xff") else "utf-8-sig", "replace")
    if "\0" in text or "\ufffd" in text:
        raise RuntimeError(f"{path} has an unknown encoding; save it as UTF-8")
    return text.rstrip("\r\n")


def main(addresses, vmid, token_file, ca_file, action, abort):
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
    state = host.call(vm + "/status/current")
    is_on = power(host, vm, state) == "on"
    if action == "off" and is_on:
        stop(host, node, vmid, state, abort)
    if action == "on" and not is_on:
        await_task(host, node, host.call(vm + "/status/start", "POST"))
    if action != "status":
        return 0
    warning = os.environ.get("SOLEVIP_FENCE_TEST") and backup_warning(host, node, vmid, abort)
    if warning:
        report("warning", warning)
    try:
        check_lock(host, node, vmid, is_on and state.get("lock"), abort)
    except Locked as lock:
        report("locked", lock)
    except (OSError, Refusal) as error:  # The power state is known all the same.
        report("locked", f"the VM is locked (backup), and its task can't be found: {error}")
    return 0 if is_on else 2


arguments = [word for word in sys.argv[1:] if word != "--abort-backup"]
if len(arguments) != 5 or arguments[4] not in ("off", "on", "status"):
    sys.exit(__doc__.splitlines()[0])
if "/" in arguments[0]:
    sys.exit("write each host as HOST or HOST:PORT, not as a URL")
try:
    sys.exit(main(*arguments, abort="--abort-backup" in sys.argv))
except Locked as failure:
    report("locked", failure)
    sys.exit(1)
except (OSError, RuntimeError) as failure:
    sys.exit(str(failure))
except (LookupError, TypeError, ValueError) as failure:
    sys.exit(f"unexpected answer or file: {failure}")

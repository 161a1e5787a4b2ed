#!/usr/bin/python3
"""usage: fence-vsphere.py VCENTER VM_NAME USER PASSWORD_FILE CA_FILE off|on|status

Fence script for a virtual machine of VMware vSphere. It needs only Python 3; see docs/fencing.md.
Exit status 0 means success. For status, 0 means on, 2 means off, and 1 means unknown.
off also succeeds for a machine that is off already, as solevip requires.
It uses the SOAP API, which reports whether vCenter is in contact with the machine.
"""
import contextlib
import http.client
import ssl
import sys
import time
from html import escape
from urllib.parse import unquote
from xml.etree import ElementTree

ENVELOPE = ('<s:Envelope xmlns:s="http://schemas.xmlsoap.org/soap/envelope/" '
            'xmlns:xsi="http://www.w3.org/2001/XMLSchema-instance">'
            '<s:Body><{0} xmlns="urn:vim25">{1}</{0}></s:Body></s:Envelope>')
ALL_IN_VIEW = ('<skip>true</skip><selectSet xsi:type="TraversalSpec">'
               '<type>ContainerView</type><path>view</path></selectSet>')


def reference(tag, target):
    return f'<{tag} type="{escape(target.get("type"))}">{escape(target.text)}</{tag}>'


class VCenter:
    def __init__(self, address, trust):
        self.connection = http.client.HTTPSConnection(address, timeout=3, context=trust)
        self.connection.connect()
        self.connection.sock.settimeout(15)
        self.headers = {"Content-Type": "text/xml; charset=utf-8", "SOAPAction": "urn:vim25/6.5"}
        root = ElementTree.fromstring('<root type="ServiceInstance">ServiceInstance</root>')
        self.services = self.call("RetrieveServiceContent", root)[0]

    def call(self, method, target, arguments=""):
        body = ENVELOPE.format(method, reference("_this", target) + arguments)
        self.connection.request("POST", "/sdk", body.encode(), self.headers)
        response = self.connection.getresponse()
        if response.getheader("Set-Cookie"):
            self.headers["Cookie"] = response.getheader("Set-Cookie").split(";")[0]
        try:
            answer = ElementTree.fromstring(response.read())
        except ElementTree.ParseError:
            raise RuntimeError(f"{method}: unexpected answer, with HTTP status {response.status}")
        for element in answer.iter():
            element.tag = element.tag.rpartition("}")[2]
        if response.status != 200:
            failure = f"{method}: {answer.findtext('.//faultstring') or response.status}"
            if any(fault.tag.startswith("InvalidLogin") for fault in answer.iterfind(".//detail/*")):
                failure = "solevip: login-refused: " + failure  # solevip then pauses, so the account isn't locked.
            raise RuntimeError(failure)
        return answer.findall(".//returnval")

    def retrieve(self, kind, name, start, traversal=""):
        return self.call(
            "RetrieveProperties", self.services.find("propertyCollector"),
            f"<specSet><propSet><type>{kind}</type><pathSet>{name}</pathSet></propSet>"
            f"<objectSet>{reference('obj', start)}{traversal}</objectSet></specSet>")

    def read(self, target, name):
        for row in self.retrieve(target.get("type"), name, target):
            for value in row.findall("propSet/val"):
                return value
        raise RuntimeError(f"the user may not read the {target.get('type')} {target.text}")

    def locate(self, name):
        view = self.call(
            "CreateContainerView", self.services.find("viewManager"),
            reference("container", self.services.find("rootFolder"))
            + "<type>VirtualMachine</type><recursive>true</recursive>")[0]
        found = [row.find("obj") for row in self.retrieve("VirtualMachine", "name", view, ALL_IN_VIEW)
                 if unquote(row.findtext("propSet/val", "")) == name]
        if len(found) != 1:
            raise RuntimeError(f"the user sees {len(found)} virtual machines named {name!r}")
        return found[0]

    def power(self, vm):
        """Returns the power state, unless it is only what vCenter remembers."""
        runtime = self.read(vm, "runtime")
        state, contact = runtime.findtext("powerState"), runtime.findtext("connectionState")
        # A running machine that has lost its datastore is inaccessible, and must still be stopped.
        if contact != "connected" and (state, contact) != ("poweredOn", "inaccessible"):
            raise RuntimeError(f"the machine is {contact}, so {state} may be stale")
        host = runtime.find("host")
        contact = self.read(host, "runtime.connectionState").text
        if contact != "connected":
            raise RuntimeError(f"the machine's host is {contact}, so {state} may be stale")
        if self.services.findtext("about/apiType") != "VirtualCenter":
            if self.read(host, "summary").findtext("managementServerIp"):
                raise RuntimeError("name this host's vCenter instead, because the machine may move")
        if state not in ("poweredOff", "poweredOn", "suspended"):
            raise RuntimeError(f"unexpected power state {state!r}")
        return state

    def await_task(self, task):
        """Reports a prompt failure. For a slow task, solevip polls the status."""
        deadline = time.monotonic() + 3
        while time.monotonic() < deadline:
            info = self.read(task, "info")
            if info.findtext("state") == "error":
                raise RuntimeError(info.findtext("error/localizedMessage") or "the task failed")
            if info.findtext("state") == "success":
                return
            time.sleep(0.2)


def perform(vcenter, vm, action):
    state = vcenter.power(vm)
    if action == "status":
        print(state)
        return 2 if state == "poweredOff" else 0
    if action == "off" and state != "poweredOff":  # This discards a suspended machine's memory.
        vcenter.await_task(vcenter.call("PowerOffVM_Task", vm)[0])
    if action == "on" and state == "poweredOff":
        vcenter.await_task(vcenter.call("PowerOnVM_Task", vm)[0])
    return 0


def read_secret(path):
    with open(path, "rb") as file:
        data = file.read()
    text = data.decode("utf-16" if data[:2] in (b"\xff\xfe", b"\xfe\xff") else "utf-8-sig", "replace")
    if "\0" in text or "\ufffd" in text:
        raise RuntimeError(f"{path} has an unknown encoding; save it as UTF-8")
    return text.rstrip("\r\n")


def main(address, name, user, password_file, ca_file, action):
    password = read_secret(password_file)
    trust = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
    try:
        trust.load_verify_locations(ca_file)
    except OSError as error:
        raise RuntimeError(f"{ca_file} has no certificate in PEM form: {error}")

    vcenter = VCenter(address, trust)
    sessions = vcenter.services.find("sessionManager")
    vcenter.call("Login", sessions, f"<userName>{escape(user)}</userName><password>{escape(password)}</password>")
    try:
        return perform(vcenter, vcenter.locate(name), action)
    finally:
        with contextlib.suppress(Exception):  # vCenter has a limited number of sessions.
            vcenter.call("Logout", sessions)


if len(sys.argv) != 7 or sys.argv[6] not in ("off", "on", "status"):
    sys.exit(__doc__.splitlines()[0])
if "/" in sys.argv[1]:
    sys.exit("write the vCenter as HOST or HOST:PORT, not as a URL")
try:
    sys.exit(main(*sys.argv[1:]))
except (OSError, RuntimeError) as failure:
    sys.exit(str(failure))
except (LookupError, AttributeError, ValueError) as failure:
    sys.exit(f"unexpected answer or file: {failure}")

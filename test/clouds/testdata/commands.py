"""Stands in for aws, az, gcloud and openstack, as far as cloud.sh uses them. They take a second or
more to start, and this takes a thirtieth. It makes the requests that they make, to the test's
server at $API, and prints as they do. An option that it doesn't know is an error."""

import json
import os
import socket
import sys


def request(method, path, body="", kind="application/json"):
    host, port = os.environ["API"].removeprefix("http://").split(":")
    with socket.create_connection((host, int(port))) as s:
        s.sendall(f"{method} {path} HTTP/1.0\r\nContent-Type: {kind}\r\nContent-Length: {len(body)}\r\n\r\n{body}".encode())
        head, _, answer = s.makefile(newline="").read().partition("\r\n\r\n")
    if not head.startswith("HTTP/1.0 2"):
        sys.exit(f"\nERROR: {answer}")
    return answer


def rest(method, path, body=None):
    return json.loads(request(method, path, json.dumps(body) if body else ""))


def one(name, *default):
    (value,) = options.pop(name, *([d] for d in default))
    return value


def query(answer):
    import jmespath

    return jmespath.search(one("query"), answer) or []


def aws(service, verb):
    from xml.etree import ElementTree

    assert service == "ec2" and one("output") == "text"
    form = {"Action": verb.title().replace("-", "")}
    for name in "network-interface-id allocation-id private-ip-address route-table-id destination-cidr-block".split():
        if name in options:
            form[name.title().replace("-", "")] = one(name)
    for name in "allow-reassignment allow-reassociation dry-run".split():
        if options.pop(name, None) == []:
            form[name.title().replace("-", "")] = "true"
    for name, key in ("network-interface-ids", "NetworkInterfaceId"), ("private-ip-addresses", "PrivateIpAddress"):
        for i, value in enumerate(options.pop(name, []), 1):
            form[f"{key}.{i}"] = value
    for i, text in enumerate(options.pop("filters", []), 1):
        form[f"Filter.{i}.Name"], form[f"Filter.{i}.Value.1"] = text.removeprefix("Name=").split(",Values=")
    answer = request("POST", "/", "&".join(f"{k}={v}" for k, v in form.items()), "application/x-www-form-urlencoded")

    def member(e):
        name = e.tag[0].upper() + e.tag[1:]
        if name.endswith("Set"):
            return name[:-3].removesuffix("s") + "s", [dict(map(member, item)) for item in e]
        return name, {"true": True, "false": False}.get(e.text, e.text)

    if "query" in options:
        for row in query(dict(map(member, ElementTree.fromstring(answer)))):
            print(*row, sep="\t")


def az(*verb):
    """Each change reads the NIC and writes all of it back, without If-Match."""
    if verb == ("account", "show"):
        return
    assert verb[:2] == ("network", "nic")
    path = f"/{one('resource-group')}/networkInterfaces/{one('name' if verb[2] == 'update' else 'nic-name')}"
    configs = rest("GET", path)
    if verb[2:] == ("ip-config", "list"):
        assert one("output") == "tsv"
        return print(*query(configs), sep="\n")
    if verb[2] == "ip-config":
        name = one("name")
        configs = [c for c in configs if c["name"] != name]
        if verb[3] != "delete":
            assert verb[3] == "create"
            groups = [{"id": g} for g in options.pop("application-security-groups", [])]
            subnet = next(c["subnet"] for c in configs if c["primary"])
            configs.append({"name": name, "privateIPAddress": one("private-ip-address"), "subnet": subnet, "applicationSecurityGroups": groups})
    rest("PUT", path, configs)


def gcloud(*words):
    """An update reads the fingerprint itself, so that doesn't protect the caller's earlier read."""
    path = f"/compute/v1/projects/p/zones/{one('zone')}/instances/{words[-1]}"
    instance = rest("GET", path)
    if words[:-1] == ("compute", "instances", "describe"):
        assert one("format") == "json"
        return print(json.dumps(instance))
    assert words[:-1] == ("compute", "instances", "network-interfaces", "update") and options.pop("quiet") == []
    text = one("aliases")
    aliases = [dict(zip(("ipCidrRange", "subnetworkRangeName"), reversed(a.split(":")))) for a in text.split(";") if text]
    rest("PATCH", path + "/updateNetworkInterface", {"aliasIpRanges": aliases, "fingerprint": instance["networkInterfaces"][0]["fingerprint"]})


def openstack(*words):
    if words[:2] == ("port", "show"):
        assert one("format") == "shell"
        port, columns = rest("GET", "/v2.0/ports/" + words[2])["port"], options.pop("column")
        return print(*(f'{c}="{port[c]}"' for c in sorted(columns)), sep="\n")
    if words == ("floating", "ip", "list"):
        assert one("format") == "value"
        keys = {"Floating IP Address": "floating_ip_address", "Fixed IP Address": "fixed_ip_address", "Port": "port_id", "Floating Network": "floating_network_id"}
        columns = options.pop("column")
        for ip in rest("GET", "/v2.0/floatingips")["floatingips"]:
            print(*(ip.get(key) for column, key in keys.items() if column in columns))
        return
    assert words == ("floating", "ip", "set")
    address = list(options.values())[-1].pop()  # it follows the last option's value
    change = {"port_id": rest("GET", "/v2.0/ports/" + one("port"))["port"]["id"], "fixed_ip_address": one("fixed-ip-address", "")}
    rest("PUT", "/v2.0/floatingips/fip-" + address, {"floatingip": change})


words, options = [], {}
values = words
for arg in sys.argv[2:]:
    if arg.startswith("--"):
        values = options.setdefault(arg[2:], [])
    else:
        values.append(arg)
{"aws": aws, "az": az, "gcloud": gcloud, "openstack": openstack}[sys.argv[1]](*words)
assert not options, f"unknown options {options}"

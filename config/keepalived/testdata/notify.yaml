# Imported from keepalived: testdata/notify/a.conf
# and testdata/notify/b.conf
# The same file goes to every node. Check it with: solevip check -c FILE
#
# As in keepalived, the groups use VRRP only, so two nodes can have a VIP at once. To prevent that, import again
# with --cluster, --members, --arbiters and a fence device or --protection lease: see solevip import --help.
# Follow the steps that it prints, also if solevip runs already: a mix of protected and unprotected nodes is unsafe.
# To add fencing by hand instead, uncomment the lines below that have no space after the #, fill in their values,
# and remove the lines that they replace. These commands make the certificates, the second once for each node:
#
# $ solevip cert init --cluster PAIR
# $ solevip cert issue lb-a
cluster:
  #name: PAIR
  #tls: {ca: /etc/solevip/ca.crt, cert: "/etc/solevip/{node}.crt", key: "/etc/solevip/{node}.key"}
  nodes:
    lb-a: {}
    #lb-a: {address: 198.51.100.1}
    lb-b: {}
    #lb-b: {address: 198.51.100.2}
    #arb: {address: 198.51.100.3, role: arbiter}
#fencing:
#  lb-a: {levels: [[{ipmi: {address: 198.51.100.4, username: fence, password_file: /etc/solevip/lb-a.pass}}]]}
#  lb-b: {levels: [[{ipmi: {address: 198.51.100.5, username: fence, password_file: /etc/solevip/lb-b.pass}}]]}
groups:
  PAIR:
    protection: vrrp
    #protection: fence           # instead of the line above
    priority: {lb-a: 100, lb-b: 100}
    preempt: true
    instances:
      - interface: eth0
        name: FRONT
        vrid: 10
        version: 2
        advert_interval: 1s
        addresses: [{address: 192.0.2.10/24, keep_prefix: true}]
      - interface: eth1
        name: BACK
        vrid: 10
        version: 2
        advert_interval: 1s
        addresses: [{address: 192.0.2.74/26, keep_prefix: true}]
    # not carried over: notify_deleted /usr/local/bin/gone
    # not carried over: notify_master_rx_lower_pri /usr/local/bin/again
  WEB1:
    protection: vrrp
    #protection: fence           # instead of the line above
    priority: {lb-a: 100, lb-b: 100}
    preempt: true
    instances:
      - interface: eth0
        vrid: 11
        version: 2
        advert_interval: 1s
        addresses: [{address: 192.0.2.11/24, keep_prefix: true}]
  WEB2:
    protection: vrrp
    #protection: fence           # instead of the line above
    priority: {lb-a: 100, lb-b: 100}
    preempt: true
    instances:
      - interface: eth0
        vrid: 12
        version: 2
        advert_interval: 1s
        addresses: [{address: 192.0.2.12/24, keep_prefix: true}]
  ODD:
    protection: vrrp
    #protection: fence           # instead of the line above
    priority: {lb-a: 100, lb-b: 100}
    preempt: true
    instances:
      - interface: eth0
        vrid: 13
        version: 2
        advert_interval: 1s
        addresses: [{address: 192.0.2.13/24, keep_prefix: true}]
notify:
  - keepalived: {master: {path: "/usr/local/bin/master", args: ["a", "b"]}, fault: {path: "/usr/local/bin/fault"}, notify: {path: "/usr/local/bin/notify"}, as: instance, name: FRONT, user: "notifier", timeout: 0s}
    groups: [PAIR]
  - keepalived: {backup: {path: "/usr/local/bin/backup"}, as: instance, name: FRONT, user: "root:wheel", timeout: 0s}
    groups: [PAIR]
  - keepalived: {notify: {path: "/usr/local/bin/notify", args: ["--group"]}, as: group, timeout: 0s}
    groups: [PAIR]
  - keepalived: {stop: {path: "/usr/local/bin/stopped"}, as: group, user: "notifier", timeout: 0s}
    groups: [PAIR]
  - keepalived: {notify: {path: "/usr/local/bin/notify"}, as: instance, user: "notifier", timeout: 0s}
    groups: [WEB1, WEB2]
  - keepalived: {master: {path: "/usr/bin/env", args: ["logger", "-t", "vrrp", "now master"]}, backup: {path: "/usr/local/bin/only-here"}, as: instance, user: "notifier", timeout: 0s}
    groups: [ODD]
    nodes: [lb-a]
  - keepalived: {master: {path: "/usr/bin/env", args: ["logger", "-t", "vrrp", "now master"]}, backup: {path: "/usr/local/bin/only-there"}, as: instance, user: "notifier", timeout: 0s}
    groups: [ODD]
    nodes: [lb-b]
  - fifo: {path: "/run/keepalived/fifo", format: keepalived, reader: {path: "/usr/local/bin/reader"}, user: "notifier"}
  - mail: {server: "mail.example.net:587", tls: none, from: "keepalived@example.net", to: ["ops@example.net", "oncall@example.net"], helo: "lb.example.net", timeout: 20s}
    groups: [WEB1, WEB2, ODD]
    events: [role]
    roles: [holder, backup, stopped]
    nodes: [lb-a]
  - mail: {server: "mail.example.net:587", tls: none, from: "keepalived@example.net", to: ["others@example.net", "oncall@example.net"], helo: "lb.example.net", timeout: 20s}
    groups: [WEB1, WEB2, ODD]
    events: [role]
    roles: [holder, backup, stopped]
    nodes: [lb-b]

# Imported from keepalived: testdata/tracks/a.conf
# and testdata/tracks/b.conf
# The same file goes to every node. Check it with: solevip check -c FILE
#
# As in keepalived, the groups use VRRP only, so two nodes can have a VIP at once. To prevent that, import again
# with --cluster, --members, --arbiters and a fence device or --protection lease: see solevip import --help.
# Follow the steps that it prints, also if solevip runs already: a mix of protected and unprotected nodes is unsafe.
# To add fencing by hand instead, uncomment the lines below that have no space after the #, fill in their values,
# and remove the lines that they replace. These commands make the certificates, the second once for each node:
#
# $ solevip cert init --cluster PAIR
# $ solevip cert issue a
cluster:
  #name: PAIR
  #tls: {ca: /etc/solevip/ca.crt, cert: "/etc/solevip/{node}.crt", key: "/etc/solevip/{node}.key"}
  nodes:
    a: {}
    #a: {address: 198.51.100.1}
    b: {}
    #b: {address: 198.51.100.2}
    #arb: {address: 198.51.100.3, role: arbiter}
#fencing:
#  a: {levels: [[{ipmi: {address: 198.51.100.4, username: fence, password_file: /etc/solevip/a.pass}}]]}
#  b: {levels: [[{ipmi: {address: 198.51.100.5, username: fence, password_file: /etc/solevip/b.pass}}]]}
groups:
  PAIR:
    protection: vrrp
    #protection: fence           # instead of the line above
    priority: {a: 100, b: 100}
    preempt: true
    instances:
      - interface: eth3
        vrid: 60
        version: 2
        advert_interval: 1s
        addresses: [192.0.2.60/32]
      - interface: eth4
        vrid: 60
        version: 2
        advert_interval: 1s
        addresses: [192.0.2.61/32]
    checks:
      - name: chk_port
        tcp: {address: "127.0.0.1:443"}
        interval: 1s
        timeout: 1s
        rise: 1
        fall: 3
      - name: "interface eth1"
        interface: {name: eth1}
        interval: 200ms
        rise: 1
        fall: 1
  VI_1:
    protection: vrrp
    #protection: fence           # instead of the line above
    priority: {a: 100, b: 100}
    preempt: true
    instances:
      - interface: eth0
        vrid: 51
        version: 2
        advert_interval: 1s
        addresses: [192.0.2.10/32]
    checks:
      - name: chk_haproxy
        script: {path: "/usr/bin/env", args: ["killall", "-0", "haproxy"], user: "nobody"}
        interval: 2s
        timeout: 2s
        rise: 1
        fall: 1
        weight: 2
      - name: chk_port
        tcp: {address: "127.0.0.1:443"}
        interval: 1s
        timeout: 1s
        rise: 1
        fall: 3
      - name: chk_nc
        script: {path: "/bin/nc", args: ["-z", "localhost", "3306"], user: "keepalived_script?"}
        interval: 1s
        timeout: 1s
        rise: 1
        fall: 1
      - name: chk_shell
        script: {path: "/usr/bin/env", args: ["curl", "-s", "http://127.0.0.1/", "|", "grep", "-q", "it works"], user: "keepalived_script?"}
        interval: 1s
        timeout: 1s
        rise: 1
        fall: 1
        initial: bad
      - name: chk_args
        script: {path: "/usr/local/bin/check", user: "keepalived_script?"}
        interval: 1s
        timeout: 1s
        rise: 1
        fall: 1
        weight: -30
      - name: chk_turned
        script: {path: "/usr/local/bin/in-maintenance", args: ["now"], user: "nobody:adm"}
        interval: 1s
        timeout: 1s
        rise: 1
        fall: 1
        reverse: true
        weight: -10
      - name: "interface eth1"
        interface: {name: eth1}
        interval: 200ms
        rise: 1
        fall: 1
      - name: "interface eth2"
        interface: {name: eth2}
        interval: 200ms
        rise: 1
        fall: 1
        weight: -20
      - name: "interface eth9"
        interface: {name: eth9}
        nodes: [a]
        interval: 200ms
        rise: 1
        fall: 1
      - name: mysqld
        process: {name: "mysqld", least: 2}
        interval: 1s
        rise: 1
        fall: 1
        weight: 30
      - name: penalty
        file: {path: "/var/run/penalty", format: keepalived}
        interval: 1s
        timeout: 1s
        rise: 1
        fall: 1
        weight: -2
      - name: bonus
        file: {path: "/var/run/bonus", format: keepalived}
        interval: 1s
        timeout: 1s
        rise: 1
        fall: 1
        weight: 3
      - name: "interface eth8"
        interface: {name: eth8}
        nodes: [b]
        interval: 200ms
        rise: 1
        fall: 1
    # not carried over: track_script chk_closed reverse
    # not carried over: track_script not_there
    # not carried over: track_interface eth4 reverse

# Imported from keepalived: testdata/state/a.conf
# and testdata/state/b.conf
# The same file goes to every node. Check it with: solevip check -c FILE
#
# As in keepalived, the groups use VRRP only, so two nodes can have a VIP at once. To prevent that, import again
# with --cluster, --members, --arbiters and a fence device or --protection lease: see solevip import --help.
# Follow the steps that it prints, also if solevip runs already: a mix of protected and unprotected nodes is unsafe.
# To add fencing by hand instead, uncomment the lines below that have no space after the #, fill in their values,
# and remove the lines that they replace. These commands make the certificates, the second once for each node:
#
# $ solevip cert init --cluster OWNED
# $ solevip cert issue a
cluster:
  #name: OWNED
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
  OWNED:
    protection: vrrp
    #protection: fence           # instead of the line above
    priority: {a: 255, b: 254}
    #priority: {a: 254, b: 253}           # instead of the line above: a protected group has no address owner (255)
    preempt: true
    start_delay: 20s
    instances:
      - interface: eth7
        vrid: 10
        version: 2
        advert_interval: 1s
        down_timer_adverts: 4
        addresses: [{address: 192.0.2.10/24, keep_prefix: true}]
    checks:
      - name: "interface eth7"
        interface: {name: eth7}
        interval: 200ms
        rise: 6
        fall: 6
  QUICK:
    protection: vrrp
    #protection: fence           # instead of the line above
    priority: {a: 100, b: 100}
    start_delay: 20s
    instances:
      - interface: eth0
        vrid: 11
        version: 3
        advert_interval: 100ms
        down_timer_adverts: 10
        addresses: [{address: 192.0.2.11/24, keep_prefix: true}]
    checks:
      - name: "interface eth1"
        interface: {name: eth1}
        interval: 200ms
        rise: 51
        fall: 11
      - name: "interface eth2"
        interface: {name: eth2}
        interval: 1s
        rise: 121
        fall: 121
        weight: -20
      - name: "interface eth3"
        interface: {name: eth3}
        interval: 200ms
        rise: 1
        fall: 1
  NEVER:
    protection: vrrp
    #protection: fence           # instead of the line above
    priority: {a: 100, b: 100}
    preempt: true
    start_delay: 20s
    instances:
      - interface: eth0
        track_interface: false
        vrid: 12
        version: 2
        advert_interval: 1s
        addresses: [{address: 192.0.2.12/24, keep_prefix: true}]

# Imported from keepalived: testdata/sync/a.conf
# and testdata/sync/b.conf
# The same file goes to every node. Check it with: solevip check -c FILE
#
# As in keepalived, the groups use VRRP only, so two nodes can have a VIP at once. To prevent that, import again
# with --cluster, --members, --arbiters and a fence device or --protection lease: see solevip import --help.
# Follow the steps that it prints, also if solevip runs already: a mix of protected and unprotected nodes is unsafe.
# To add fencing by hand instead, uncomment the lines below that have no space after the #, fill in their values,
# and remove the lines that they replace. These commands make the certificates, the second once for each node:
#
# $ solevip cert init --cluster FW
# $ solevip cert issue fw-a
cluster:
  #name: FW
  #tls: {ca: /etc/solevip/ca.crt, cert: "/etc/solevip/{node}.crt", key: "/etc/solevip/{node}.key"}
  nodes:
    fw-a: {}
    #fw-a: {address: 198.51.100.1}
    fw-b: {}
    #fw-b: {address: 198.51.100.2}
    #arb: {address: 198.51.100.3, role: arbiter}
#fencing:
#  fw-a: {levels: [[{ipmi: {address: 198.51.100.4, username: fence, password_file: /etc/solevip/fw-a.pass}}]]}
#  fw-b: {levels: [[{ipmi: {address: 198.51.100.5, username: fence, password_file: /etc/solevip/fw-b.pass}}]]}
groups:
  FW:
    protection: vrrp
    #protection: fence           # instead of the line above
    priority: {fw-a: 150, fw-b: 100}
    instances:
      - interface: eth0
        name: OUTSIDE
        vrid: 10
        version: 3
        advert_interval: 200ms
        addresses: [203.0.113.1/24]
        excluded: [203.0.113.2/24, {address: "2001:db8::2/64", preferred: true}]
        accept_mode: false
        virtual_mac: true
        checksum: no-pseudo-header
      - interface: eth1
        name: INSIDE
        vrid: 10
        version: 3
        advert_interval: 200ms
        addresses: [10.9.0.1/16]
        routes:
          - {to: 0.0.0.0/0, via: 10.9.0.254, interface: eth1}
          - {to: 198.51.100.0/24, via: 10.9.0.253, metric: 20, source: 10.9.0.1, optional: true}
          - {to: 192.0.2.0/24, table: 200, type: blackhole}
          - {to: "2001:db8:7::/48", interface: eth1, optional: true}
          - {to: 10.8.0.0/16, next_hops: [{via: 10.9.0.2}, {via: 10.9.0.3}], optional: true}
        rules:
          - {from: 10.9.0.1/32, table: 200, priority: 300}
          - {to: "2001:db8:7::/48", mark: 5, table: 254, priority: 301}
        virtual_mac: {name: vrrp.10-2}
      - interface: eth1
        name: INSIDE6
        vrid: 11
        version: 3
        advert_interval: 1s
        addresses: ["fe80::1/128", {address: "2001:db8:9::1/64", keep_prefix: true, preferred: true}]
    announce: {repeat: 3, interval: 100ms, refresh: 1m0s, refresh_repeat: 2}
    # not carried over: virtual_routes 10.7.0.0/16 via 10.9.0.2 via 10.9.0.3
    # not carried over: virtual_rules from all table 201 priority 302
    # not carried over: virtual_rules from 10.9.0.1 goto 400 priority 303
notify:
  - keepalived: {notify: {path: "/usr/local/bin/notify"}, as: group, user: "keepalived_script?", timeout: 0s}
    groups: [FW]

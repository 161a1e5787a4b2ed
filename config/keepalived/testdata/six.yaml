# Imported from keepalived: testdata/six/a.conf
# and testdata/six/b.conf
# The same file goes to every node. Check it with: solevip check -c FILE
#
# As in keepalived, the groups use VRRP only, so two nodes can have a VIP at once. To prevent that, import again
# with --cluster, --members, --arbiters and a fence device or --protection lease: see solevip import --help.
# Follow the steps that it prints, also if solevip runs already: a mix of protected and unprotected nodes is unsafe.
# To add fencing by hand instead, uncomment the lines below that have no space after the #, fill in their values,
# and remove the lines that they replace. These commands make the certificates, the second once for each node:
#
# $ solevip cert init --cluster LAN
# $ solevip cert issue gw-a
cluster:
  #name: LAN
  #tls: {ca: /etc/solevip/ca.crt, cert: "/etc/solevip/{node}.crt", key: "/etc/solevip/{node}.key"}
  nodes:
    gw-a: {}
    #gw-a: {address: "2001:db8:1::a"}
    gw-b: {}
    #gw-b: {address: "2001:db8:2::b"}
    #arb: {address: 198.51.100.1, role: arbiter}
#fencing:
#  gw-a: {levels: [[{ipmi: {address: 198.51.100.2, username: fence, password_file: /etc/solevip/gw-a.pass}}]]}
#  gw-b: {levels: [[{ipmi: {address: 198.51.100.3, username: fence, password_file: /etc/solevip/gw-b.pass}}]]}
groups:
  LAN:
    protection: vrrp
    #protection: fence           # instead of the line above
    priority: {gw-a: 150, gw-b: 100}
    preempt: true
    instances:
      - interface: eth0
        vrid: 20
        version: 3
        advert_interval: 1s
        addresses: [{address: 192.0.2.10/24, keep_prefix: true}]
        multicast_group: 224.0.0.118
        source: {gw-a: 192.0.2.1, gw-b: 192.0.2.2}
      - interface: eth0
        vrid: 20
        version: 3
        advert_interval: 500ms
        addresses: [{address: "fe80::10/64", preferred: true}, {address: "2001:db8::10/64", keep_prefix: true, preferred: true}]
        excluded: [{address: 192.0.2.12/24, keep_prefix: true}]
        link_local_first: false
        multicast_group: "ff02::7512"
        source: {gw-a: "fe80::a", gw-b: "fe80::b"}
  GLOBAL:
    protection: vrrp
    #protection: fence           # instead of the line above
    priority: {gw-a: 150, gw-b: 100}
    preempt: true
    instances:
      - interface: eth0
        vrid: 21
        version: 3
        advert_interval: 1s
        addresses: [{address: "2001:db8::21/64", keep_prefix: true, preferred: true}]
        link_local_first: false
        multicast_group: "ff02::7512"
  SITE:
    protection: vrrp
    #protection: fence           # instead of the line above
    priority: {gw-a: 150, gw-b: 100}
    preempt: true
    instances:
      - interface: eth1
        vrid: 22
        version: 3
        advert_interval: 1s
        addresses: [{address: "fe80::22/64", preferred: true}]
        unicast: true
        unicast_addresses: {gw-a: "2001:db8:1::a", gw-b: "2001:db8:2::b"}
        unicast_ttl: 64
        unicast_min_ttl: {gw-a: 61, gw-b: 60}
  SITE4:
    protection: vrrp
    #protection: fence           # instead of the line above
    priority: {gw-a: 150, gw-b: 100}
    preempt: true
    instances:
      - interface: eth1
        vrid: 22
        version: 3
        advert_interval: 1s
        addresses: [{address: 10.1.0.22/24, keep_prefix: true}]
        unicast: true
        unicast_addresses: {gw-a: 10.1.0.1, gw-b: 10.2.0.1}
        unicast_ttl: 64
        unicast_min_ttl: {gw-a: 1, gw-b: 62}

# Imported from keepalived: testdata/unicast/keepalived.conf
# The same file goes to every node. Check it with: solevip check -c FILE
#
# As in keepalived, the groups use VRRP only, so two nodes can have a VIP at once. To prevent that, import again
# with --cluster, --members, --arbiters and a fence device or --protection lease: see solevip import --help.
# Follow the steps that it prints, also if solevip runs already: a mix of protected and unprotected nodes is unsafe.
# To add fencing by hand instead, uncomment the lines below that have no space after the #, fill in their values,
# and remove the lines that they replace. These commands make the certificates, the second once for each node:
#
# $ solevip cert init --cluster FRONT
# $ solevip cert issue app1
cluster:
  #name: FRONT
  #tls: {ca: /etc/solevip/ca.crt, cert: "/etc/solevip/{node}.crt", key: "/etc/solevip/{node}.key"}
  nodes:
    app1: {}
    #app1: {address: 10.0.0.11}
    peer1: {}
    #peer1: {address: 10.0.0.12}
    peer2: {}
    #peer2: {address: 10.0.0.13}
#fencing:
#  app1: {levels: [[{ipmi: {address: 198.51.100.1, username: fence, password_file: /etc/solevip/app1.pass}}]]}
#  peer1: {levels: [[{ipmi: {address: 198.51.100.2, username: fence, password_file: /etc/solevip/peer1.pass}}]]}
#  peer2: {levels: [[{ipmi: {address: 198.51.100.3, username: fence, password_file: /etc/solevip/peer2.pass}}]]}
groups:
  FRONT:
    protection: vrrp
    #protection: fence           # instead of the line above
    priority: {app1: 101, peer1: 100, peer2: 100}
    preempt: true
    preempt_delay: 30s
    instances:
      - interface: eth0
        vrid: 20
        version: 2
        advert_interval: 1s
        addresses: [10.0.0.10/32]
        unicast: true
        unicast_addresses: {app1: 10.0.0.11, peer1: 10.0.0.12, peer2: 10.0.0.13}
        unicast_min_ttl: {app1: 1, peer1: 1, peer2: 255}
  NOSOURCE:
    protection: vrrp
    #protection: fence           # instead of the line above
    members: [app1]
    priority: {app1: 100}
    preempt: true
    instances:
      - interface: eth1
        vrid: 21
        version: 2
        advert_interval: 1s
        addresses: [10.1.0.10/24]
        virtual_mac: {name: app.21}
        unicast: true
        unicast_peers: [10.1.0.12]
        unicast_any_source: true         # remove it when all routers run solevip, and before you raise the protection
        unicast_min_ttl: 1

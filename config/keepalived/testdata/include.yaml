# Imported from keepalived: testdata/include/keepalived.conf
# The same file goes to every node. Check it with: solevip check -c FILE
#
# As in keepalived, the groups use VRRP only, so two nodes can have a VIP at once. To prevent that, import again
# with --cluster, --members, --arbiters and a fence device or --protection lease: see solevip import --help.
# Follow the steps that it prints, also if solevip runs already: a mix of protected and unprotected nodes is unsafe.
# To add fencing by hand instead, uncomment the lines below that have no space after the #, fill in their values,
# and remove the lines that they replace. These commands make the certificates, the second once for each node:
#
# $ solevip cert init --cluster FROM_INC
# $ solevip cert issue edge-1
cluster:
  #name: FROM_INC
  #tls: {ca: /etc/solevip/ca.crt, cert: "/etc/solevip/{node}.crt", key: "/etc/solevip/{node}.key"}
  nodes:
    edge-1: {}
    #edge-1: {address: 198.51.100.3}
    # Only one router was given: add the others, or import all files at once.
#fencing:
#  edge-1: {levels: [[{ipmi: {address: 198.51.100.4, username: fence, password_file: /etc/solevip/edge-1.pass}}]]}
groups:
  FROM_INC:
    protection: vrrp
    #protection: fence           # instead of the line above
    priority: {edge-1: 100}
    preempt: true
    instances:
      - interface: bond0
        vrid: 2
        version: 2
        advert_interval: 1s
        addresses: [198.51.100.2/32]
  MAIN:
    protection: vrrp
    #protection: fence           # instead of the line above
    priority: {edge-1: 100}
    preempt: true
    instances:
      - interface: bond0
        vrid: 1
        version: 2
        advert_interval: 1s
        addresses: [{address: 198.51.100.1/24, keep_prefix: true}]

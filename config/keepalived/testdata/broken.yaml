# Imported from keepalived: testdata/broken/keepalived.conf
# The same file goes to every node. Check it with: solevip check -c FILE
#
# As in keepalived, the groups use VRRP only, so two nodes can have a VIP at once. To prevent that, import again
# with --cluster, --members, --arbiters and a fence device or --protection lease: see solevip import --help.
# Follow the steps that it prints, also if solevip runs already: a mix of protected and unprotected nodes is unsafe.
# To add fencing by hand instead, uncomment the lines below that have no space after the #, fill in their values,
# and remove the lines that they replace. These commands make the certificates, the second once for each node:
#
# $ solevip cert init --cluster G
# $ solevip cert issue LVS_DEVEL
cluster:
  #name: G
  #tls: {ca: /etc/solevip/ca.crt, cert: "/etc/solevip/{node}.crt", key: "/etc/solevip/{node}.key"}
  nodes:
    LVS_DEVEL: {}
    #LVS_DEVEL: {address: 198.51.100.1}
    # Only one router was given: add the others, or import all files at once.
#fencing:
#  LVS_DEVEL: {levels: [[{ipmi: {address: 198.51.100.2, username: fence, password_file: /etc/solevip/LVS_DEVEL.pass}}]]}
groups:
  G:
    protection: vrrp
    #protection: fence           # instead of the line above
    priority: {LVS_DEVEL: 255}
    #priority: {LVS_DEVEL: 254}           # instead of the line above: a protected group has no address owner (255)
    preempt: true
    instances:
      - interface: eth0
        vrid: 7
        version: 3
        advert_interval: 1s
        addresses: [{address: 192.0.2.40/24, keep_prefix: true}]
  SAME_ADDRESS:
    protection: vrrp
    #protection: fence           # instead of the line above
    priority: {LVS_DEVEL: 100}
    preempt: true
    instances:
      - interface: eth0
        vrid: 5
        version: 2
        advert_interval: 1s
        addresses: [{address: 192.0.2.1/24, keep_prefix: true}, {address: 192.0.2.7/24, interface: eth7, keep_prefix: true}, {address: 192.0.2.8/24, keep_prefix: true}]
  SAME_ADDRESS-2:
    protection: vrrp
    #protection: fence           # instead of the line above
    priority: {LVS_DEVEL: 255}
    #priority: {LVS_DEVEL: 254}           # instead of the line above: a protected group has no address owner (255)
    preempt: true
    instances:
      - interface: eth0
        vrid: 6
        version: 2
        advert_interval: 2s
        addresses: [{address: 192.0.2.30/24, keep_prefix: true}]
  NEVER_CLOSED:
    protection: vrrp
    #protection: fence           # instead of the line above
    priority: {LVS_DEVEL: 100}
    preempt: true
    instances:
      - interface: eth0
        vrid: 8
        version: 2
        advert_interval: 1s
        addresses: [{address: 192.0.2.50/24, keep_prefix: true}]

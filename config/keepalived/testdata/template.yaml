# Imported from keepalived: testdata/template/keepalived.conf
# The same file goes to every node. Check it with: solevip check -c FILE
#
# As in keepalived, the groups use VRRP only, so two nodes can have a VIP at once. To prevent that, import again
# with --cluster, --members, --arbiters and a fence device or --protection lease: see solevip import --help.
# Follow the steps that it prints, also if solevip runs already: a mix of protected and unprotected nodes is unsafe.
# To add fencing by hand instead, uncomment the lines below that have no space after the #, fill in their values,
# and remove the lines that they replace. These commands make the certificates, the second once for each node:
#
# $ solevip cert init --cluster VI_1
# $ solevip cert issue main_router
cluster:
  #name: VI_1
  #tls: {ca: /etc/solevip/ca.crt, cert: "/etc/solevip/{node}.crt", key: "/etc/solevip/{node}.key"}
  nodes:
    main_router: {}
    #main_router: {address: 192.0.2.1}
    backup_router: {}
    #backup_router: {address: 192.0.2.2}
    #arb: {address: 198.51.100.1, role: arbiter}
#fencing:
#  main_router: {levels: [[{ipmi: {address: 198.51.100.2, username: fence, password_file: /etc/solevip/main_router.pass}}]]}
#  backup_router: {levels: [[{ipmi: {address: 198.51.100.3, username: fence, password_file: /etc/solevip/backup_router.pass}}]]}
groups:
  VI_1:
    protection: vrrp
    #protection: fence           # instead of the line above
    priority: {main_router: 240, backup_router: 200}
    preempt: true
    instances:
      - interface: eth0.1
        vrid: 1
        version: 2
        advert_interval: 1s
        addresses: [10.2.0.1/24]
        virtual_mac: {name: vrrp1.1}
        unicast: true
        unicast_addresses: {main_router: 192.0.2.1, backup_router: 192.0.2.2}
        unicast_min_ttl: 1
  VI_2:
    protection: vrrp
    #protection: fence           # instead of the line above
    priority: {main_router: 240, backup_router: 200}
    preempt: true
    instances:
      - interface: eth0.2
        vrid: 2
        version: 2
        advert_interval: 1s
        addresses: [10.2.0.2/24]
        virtual_mac: {name: vrrp2.1}
        unicast: true
        unicast_addresses: {main_router: 192.0.2.1, backup_router: 192.0.2.2}
        unicast_min_ttl: 1
  VI_3:
    protection: vrrp
    #protection: fence           # instead of the line above
    priority: {main_router: 240, backup_router: 200}
    preempt: true
    instances:
      - interface: eth0.3
        vrid: 3
        version: 2
        advert_interval: 1s
        addresses: [10.2.0.3/24]
        virtual_mac: {name: vrrp3.1}
        unicast: true
        unicast_addresses: {main_router: 192.0.2.1, backup_router: 192.0.2.2}
        unicast_min_ttl: 1
  VI_7:
    protection: vrrp
    #protection: fence           # instead of the line above
    priority: {main_router: 240, backup_router: 200}
    preempt: true
    instances:
      - interface: eth0.7
        vrid: 7
        version: 2
        advert_interval: 1s
        addresses: [10.2.70.7/24]
        virtual_mac: {name: vrrp7.1}
        unicast: true
        unicast_addresses: {main_router: 192.0.2.1, backup_router: 192.0.2.2}
        unicast_min_ttl: 1
  VI_8:
    protection: vrrp
    #protection: fence           # instead of the line above
    priority: {main_router: 240, backup_router: 200}
    preempt: true
    instances:
      - interface: eth0.8
        vrid: 8
        version: 2
        advert_interval: 1s
        addresses: [10.2.80.8/24]
        virtual_mac: {name: vrrp8.1}
        unicast: true
        unicast_addresses: {main_router: 192.0.2.1, backup_router: 192.0.2.2}
        unicast_min_ttl: 1
  LIST:
    protection: vrrp
    #protection: fence           # instead of the line above
    priority: {main_router: 240, backup_router: 200}
    preempt: true
    instances:
      - interface: eth1
        vrid: 99
        version: 2
        advert_interval: 1s
        addresses: [192.169.1.5/32, 192.169.1.6/32, 192.169.1.7/32, 192.169.2.5/32, 192.169.2.6/32, 192.169.2.7/32]

# Imported from keepalived: testdata/lvs/a.conf
# and testdata/lvs/b.conf
# The same file goes to every node. Check it with: solevip check -c FILE
#
# As in keepalived, the groups use VRRP only, so two nodes can have a VIP at once. To prevent that, import again
# with --cluster, --members, --arbiters and a fence device or --protection lease: see solevip import --help.
# Follow the steps that it prints, also if solevip runs already: a mix of protected and unprotected nodes is unsafe.
# To add fencing by hand instead, uncomment the lines below that have no space after the #, fill in their values,
# and remove the lines that they replace. These commands make the certificates, the second once for each node:
#
# $ solevip cert init --cluster WEB
# $ solevip cert issue a
cluster:
  #name: WEB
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
  WEB:
    protection: vrrp
    #protection: fence           # instead of the line above
    priority: {a: 150, b: 100}
    preempt: true
    instances:
      - interface: {a: eth0, b: ens3}
        vrid: 51
        version: 2
        advert_interval: 1s
        addresses: [{address: 192.0.2.100/24, keep_prefix: true}]
    virtual_servers:
      tcp-192-0-2-100-80:
        addresses: ["192.0.2.100:80"]
        protocol: tcp
        forwarding: direct
        scheduler: wlc
        checks:
          - {http: {uri: "/", host: www.example.net, status: [200]}, interval: 3s, timeout: 5s, rise: 1, fall: 2, initial: good, holder_only: true}
        real_servers:
          - address: "192.0.2.11:80"
          - address: "192.0.2.12:80"
      udp-192-0-2-100-5060:
        nodes: [a]
        addresses: ["192.0.2.100:5060"]
        protocol: udp
        forwarding: nat
        scheduler: wlc
        checks:
          - {udp: {send: ab120f03, reply: true, expect: abxx, max_length: 255}, interval: 3s, timeout: 5s, rise: 1, fall: 2, retry_interval: 1s, initial: good}
        real_servers:
          - address: "192.0.2.11:5060"
      udp-192-0-2-100-5060-2:
        nodes: [b]
        addresses: ["192.0.2.100:5060"]
        protocol: udp
        forwarding: nat
        scheduler: wlc
        quorum: 2
        checks:
          - {udp: {send: ab120f03, reply: true, expect: abxx, max_length: 255}, interval: 3s, timeout: 5s, rise: 1, fall: 2, retry_interval: 1s, initial: good}
        real_servers:
          - address: "192.0.2.11:5060"
            weight: 2
ipvs:
  sync: {interface: {a: eth0, b: ens3}, id: 51}

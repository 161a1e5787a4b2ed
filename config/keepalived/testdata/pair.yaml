# Imported from keepalived: testdata/pair/lb1.conf
# and testdata/pair/lb2.conf
# The same file goes to every node. Check it with: solevip check -c FILE
#
# As in keepalived, the groups use VRRP only, so two nodes can have a VIP at once. To prevent that, import again
# with --cluster, --members, --arbiters and a fence device or --protection lease: see solevip import --help.
# Follow the steps that it prints, also if solevip runs already: a mix of protected and unprotected nodes is unsafe.
# To add fencing by hand instead, uncomment the lines below that have no space after the #, fill in their values,
# and remove the lines that they replace. These commands make the certificates, the second once for each node:
#
# $ solevip cert init --cluster VI_1
# $ solevip cert issue lb1
cluster:
  #name: VI_1
  #tls: {ca: /etc/solevip/ca.crt, cert: "/etc/solevip/{node}.crt", key: "/etc/solevip/{node}.key"}
  nodes:
    lb1: {}
    #lb1: {address: 198.51.100.1}
    lb2: {}
    #lb2: {address: 198.51.100.2}
    #arb: {address: 198.51.100.3, role: arbiter}
#fencing:
#  lb1: {levels: [[{ipmi: {address: 198.51.100.4, username: fence, password_file: /etc/solevip/lb1.pass}}]]}
#  lb2: {levels: [[{ipmi: {address: 198.51.100.5, username: fence, password_file: /etc/solevip/lb2.pass}}]]}
groups:
  VI_1:
    protection: vrrp
    #protection: fence           # instead of the line above
    priority: {lb1: 200, lb2: 100}
    preempt: true
    instances:
      - interface: {lb1: eth0, lb2: ens3}
        vrid: 51
        version: 2
        advert_interval: 1s
        addresses: [{address: 192.0.2.10/24, keep_prefix: true, label: "eth0:vip"}]
        auth: {password_file: /etc/solevip/VI_1-51.vrrp}         # write keepalived's auth_pass into it, mode 0600
    checks:
      - name: check_nginx
        script: {path: "/etc/keepalived/check_nginx.sh"}
        interval: 3s
        timeout: 3s
        rise: 3
        fall: 2
        weight: -150
notify:
  - keepalived: {master: {path: "/etc/keepalived/notify.sh", args: ["master"]}, as: instance, timeout: 0s}
    groups: [VI_1]

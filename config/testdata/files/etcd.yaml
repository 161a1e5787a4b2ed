# Two members whose ledger is kept by an etcd cluster: no arbiter, no addresses, no cluster.tls.
cluster:
  name: orders
  nodes: {db1: {}, db2: {}}
ledger:
  backend: etcd
  etcd:
    endpoints: ["https://10.0.0.21:2379", "https://10.0.0.22:2379", "https://10.0.0.23:2379"]
    prefix: /vips
    tls: {ca: /etc/solevip/etcd-ca.crt, cert: "/etc/solevip/{node}.crt", key: "/etc/solevip/{node}.key"}
    dedicated: true
    quota_mib: 8192
    username: solevip
    password_file: /etc/solevip/etcd.pass
groups:
  mysql:
    protection: lease
    instances: [{interface: eth0, vrid: 50, addresses: [10.0.0.100/24]}]

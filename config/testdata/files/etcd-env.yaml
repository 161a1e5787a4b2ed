# The same with etcd on this machine, and the password in a variable.
cluster:
  name: orders
  nodes: {db1: {}, db2: {}}
ledger:
  backend: etcd
  etcd:
    endpoints: ["http://127.0.0.1:2379", "http://127.0.0.1:2381", "http://127.0.0.1:2383"]
    prefix: /vips
    username: solevip
    password_env: ETCD_PASSWORD
    insecure: true
groups:
  mysql:
    protection: lease
    instances: [{interface: eth0, vrid: 50, addresses: [10.0.0.100/24]}]

# A database in one word, and one that systemd doesn't run.
cluster:
  name: orders
  tls: {ca: /etc/solevip/ca.crt, cert: "/etc/solevip/{node}.crt", key: "/etc/solevip/{node}.key"}
  nodes: {db1: {address: 10.0.0.5}, db2: {address: 10.0.0.6}, arb: {address: 10.0.0.7, role: arbiter}}
fencing:
  db1: {levels: [[{script: {path: /etc/solevip/fence.sh}}]]}
  db2: {levels: [[{script: {path: /etc/solevip/fence.sh}}]]}
groups:
  orders:
    instances: [{interface: eth0, vrid: 50, addresses: [10.0.0.100/24]}]
    database: mariadb
  readers:
    protection: lease
    instances: [{interface: eth0, vrid: 52, addresses: [10.0.0.102/24]}]
    reads: orders
    max_lag: 30s
  archive:
    instances: [{interface: eth0, vrid: 51, addresses: [10.0.0.101/24]}]
    database: {kind: mariadb, port: 3307, control: /etc/solevip/archive, password_env: ARCHIVE_PASSWORD}

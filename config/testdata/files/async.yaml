cluster:
  name: orders
  tls: {ca: /etc/solevip/ca.crt, cert: "/etc/solevip/{node}.crt", key: "/etc/solevip/{node}.key"}
  nodes: {db1: {address: 10.0.0.5}, db2: {address: 10.0.0.6}, db3: {address: 10.9.0.7}}
fencing:
  db1: {levels: [[{script: {path: /etc/solevip/fence.sh}}]]}
  db2: {levels: [[{script: {path: /etc/solevip/fence.sh}}]]}
  db3: {levels: [[{script: {path: /etc/solevip/fence.sh}}]]}
groups:
  orders:
    instances: [{interface: eth0, vrid: 50, addresses: [10.0.0.100/24]}]
    database: {kind: mariadb, port: 3310, async: [db3]}

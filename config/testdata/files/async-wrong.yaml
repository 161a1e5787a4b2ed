cluster:
  name: orders
  tls: {ca: /etc/solevip/ca.crt, cert: "/etc/solevip/{node}.crt", key: "/etc/solevip/{node}.key"}
  nodes: {db1: {address: 10.0.0.5}, db2: {address: 10.0.0.6}, db3: {address: 10.9.0.7}}
fencing:
  db1: {levels: [[{script: {path: /etc/solevip/fence.sh}}]]}
  db2: {levels: [[{script: {path: /etc/solevip/fence.sh}}]]}
  db3: {levels: [[{script: {path: /etc/solevip/fence.sh}}]]}
groups:
  unknown:
    instances: [{interface: eth0, vrid: 50, addresses: [10.0.0.100/24]}]
    database: {kind: mariadb, port: 3310, async: [db4, ""]}
  twice:
    instances: [{interface: eth0, vrid: 51, addresses: [10.0.0.101/24]}]
    database: {kind: mariadb, port: 3311, async: [db3, db3]}
  most:
    instances: [{interface: eth0, vrid: 52, addresses: [10.0.0.102/24]}]
    database: {kind: mariadb, port: 3312, async: [db2, db3]}
  outside:
    members: [db1, db2]
    instances: [{interface: eth0, vrid: 53, addresses: [10.0.0.103/24]}]
    database: {kind: mariadb, port: 3313, async: [db3]}
  bare:
    instances: [{interface: eth0, vrid: 54, addresses: [10.0.0.104/24]}]
    database: {kind: mariadb, port: 3314, async: db3}

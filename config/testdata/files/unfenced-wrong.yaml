cluster:
  name: orders
  tls: {ca: /etc/solevip/ca.crt, cert: "/etc/solevip/{node}.crt", key: "/etc/solevip/{node}.key"}
  nodes: {db1: {address: 10.0.0.5}, db2: {address: 10.0.0.6}, arb: {address: 10.0.0.7, role: arbiter}}
fencing:
  db1: {levels: [[{script: {path: /etc/solevip/fence.sh}}]]}
  db2: {levels: [[{script: {path: /etc/solevip/fence.sh}}]]}
groups:
  right-lease:
    instances: [{interface: eth0, vrid: 50, addresses: [10.0.0.100/24]}]
    protection: lease
    database: {kind: mariadb, port: 3306}
  right-short:
    instances: [{interface: eth0, vrid: 51, addresses: [10.0.0.101/24]}]
    accept: [standby-detached]
    database: {kind: mariadb, port: 3307}
  right-full:
    instances: [{interface: eth0, vrid: 52, addresses: [10.0.0.102/24]}]
    accept: [released, power-off-verified, standby-detached]
    database: {kind: mariadb, port: 3308}
  right-fence:
    instances: [{interface: eth0, vrid: 53, addresses: [10.0.0.103/24]}]
    database: {kind: mariadb, port: 3309, hold_answers: false}
  lease-unheld:
    instances: [{interface: eth0, vrid: 54, addresses: [10.0.0.104/24]}]
    protection: lease
    database: {kind: mariadb, port: 3310, hold_answers: false}
  detached-unheld:
    instances: [{interface: eth0, vrid: 55, addresses: [10.0.0.105/24]}]
    accept: [standby-detached]
    database: {kind: mariadb, port: 3311, hold_answers: false}
  no-database:
    instances: [{interface: eth0, vrid: 56, addresses: [10.0.0.106/24]}]
    accept: [standby-detached]
  both:
    instances: [{interface: eth0, vrid: 57, addresses: [10.0.0.107/24]}]
    protection: lease
    accept: [standby-detached]
    database: {kind: mariadb, port: 3313}
  services:
    instances: [{interface: eth0, vrid: 58, addresses: [10.0.0.108/24]}]
    accept: [standby-detached]
    database: {kind: mariadb, port: 3314}
    services: [{unit: pgbouncer}]
  hooks:
    instances: [{interface: eth0, vrid: 59, addresses: [10.0.0.109/24]}]
    accept: [standby-detached]
    database: {kind: mariadb, port: 3315}
    hooks: {promote: /bin/true, demote: /bin/true}
  no-way-out:
    instances: [{interface: eth0, vrid: 70, addresses: [10.0.0.120/24]}]
    protection: lease
    accept: [released, power-off-verified]
    database: {kind: mariadb, port: 3330}

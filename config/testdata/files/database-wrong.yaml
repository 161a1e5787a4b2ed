cluster:
  name: orders
  tls: {ca: /etc/solevip/ca.crt, cert: "/etc/solevip/{node}.crt", key: "/etc/solevip/{node}.key"}
  nodes: {db1: {address: 10.0.0.5}, db2: {address: 10.0.0.6}, arb: {address: 10.0.0.7, role: arbiter}}
fencing:
  db1: {levels: [[{script: {path: /etc/solevip/fence.sh}}]]}
  db2: {levels: [[{script: {path: /etc/solevip/fence.sh}}]]}
groups:
  vrrp:
    protection: vrrp
    instances: [{interface: eth0, vrid: 50, addresses: [10.0.0.100/24]}]
    database: mariadb
  kind:
    instances: [{interface: eth0, vrid: 51, addresses: [10.0.0.101/24]}]
    database: mariadbb
  alone:
    instances: [{interface: eth0, vrid: 52, addresses: [10.0.0.102/24]}]
    database: {kind: mariadb, port: 3307, alone_after: 5, unit: /lib/systemd/system/mariadb.service, socket: mysqld.sock, addresses: {arb: 10.0.0.7}}
  soon:
    instances: [{interface: eth0, vrid: 53, addresses: [10.0.0.103/24]}]
    database: {kind: mariadb, port: 3308, alone_after: 10ms, unit: mariadb.service, control: /etc/solevip/db, password_file: /etc/solevip/a, password_env: B}
  readers:
    protection: vrrp
    instances: [{interface: eth0, vrid: 55, addresses: [10.0.0.105/24]}]
    reads: kind
  nobody:
    instances: [{interface: eth0, vrid: 56, addresses: [10.0.0.106/24]}]
    reads: knd
  itself:
    instances: [{interface: eth0, vrid: 57, addresses: [10.0.0.107/24]}]
    reads: nobody
    max_lag: 2s
  later:
    instances: [{interface: eth0, vrid: 54, addresses: [10.0.0.104/24]}]
    database: {kind: mariadb, alone_after: Newer}
    max_lag: 30s

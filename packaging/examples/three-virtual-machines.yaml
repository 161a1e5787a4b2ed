# A database on three machines in different subnets, without a power device or a virtual IP.
# "solevip init --database postgresql --protection lease --node-port 5000" writes a file like this.
#
# Nothing cuts a failed primary's power. For the risks, see docs/database-failover.md#without-a-power-fence.
cluster:
  name: orders
  tls:
    ca: /etc/solevip/ca.crt
    cert: /etc/solevip/{node}.crt
    key: /etc/solevip/{node}.key
  nodes:
    db1: {address: 10.0.1.5}
    db2: {address: 10.0.2.5}
    db3: {address: 10.0.3.5}

ledger:
  ttl: 10s    # longer than the pause of a snapshot or a live migration

groups:
  orders:
    protection: lease
    priority: {db1: 200, db2: 150, db3: 100}
    database: postgresql    # or mariadb, or mysql
    node_port: 5000         # for clients; open only on the primary

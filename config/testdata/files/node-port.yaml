cluster:
  name: orders
  tls: {ca: /etc/solevip/ca.crt, cert: /etc/solevip/node.crt, key: /etc/solevip/node.key}
  nodes:
    db1: {address: 10.0.1.5}
    db2: {address: 10.0.2.5}
    arb: {address: 10.0.3.5, role: arbiter}
groups:
  orders: {protection: lease, database: postgresql, node_port: 5000}
  readers: {protection: lease, reads: orders, node_port: 5001}
  shop: {protection: lease, database: {kind: mariadb, node_port: 5002}}

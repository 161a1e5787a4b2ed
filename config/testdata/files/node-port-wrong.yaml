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
  server: {protection: lease, reads: orders, node_port: 5432}
  ledger: {protection: lease, reads: orders, node_port: 7420}
  copies: {protection: lease, reads: orders, node_port: 7421}
  metrics: {protection: lease, reads: orders, node_port: 9420}
  twice: {protection: lease, reads: orders, node_port: 5002}
  ssh: {protection: lease, reads: orders, node_port: 22}
  web: {protection: lease, node_port: 5003}
  nothing: {protection: lease, reads: orders}
  both: {protection: lease, node_port: 5004, database: {kind: mysql, port: 3307, node_port: 5005}}
metrics: {listen: "127.0.0.1:9420"}

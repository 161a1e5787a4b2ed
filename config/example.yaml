# solevip: two database servers and an arbiter. The same file goes to every node.
cluster:
  name: orders
  tls:                             # made by: solevip cert init, solevip cert issue NODE
    ca: /etc/solevip/ca.crt
    cert: /etc/solevip/{node}.crt
    key: /etc/solevip/{node}.key
  nodes:
    db1: {address: 10.0.0.5}
    db2: {address: 10.0.0.6}
    arb: {address: 10.0.0.7, role: arbiter}    # votes, never holds a VIP

fencing:                           # how to power off each member
  db1:
    levels:
      - - ipmi: {address: 10.1.0.5, username: fence, password_file: /etc/solevip/db1.pass}
      - - webhook:                 # tried when the BMC doesn't respond
            url: https://pdu.example.net/outlet/5/{action}
            headers_file: /etc/solevip/pdu.headers
            status: {url: "https://pdu.example.net/outlet/5", off: outlet.state = off}
  db2:
    levels:
      - - ipmi: {address: 10.1.0.6, username: fence, password_file: /etc/solevip/db2.pass}

groups:
  mysql:
    protection: fence              # take over only once the previous holder is confirmed off
    priority: {db1: 200, db2: 100}
    instances:
      - {interface: eth0, vrid: 50, addresses: [10.0.0.100/24]}
    database: mysql                # or mariadb, or postgresql; then: solevip db init mysql

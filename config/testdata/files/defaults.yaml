# This file has each section with as few keys as it needs, so defaults.txt pins the defaults.
# The other .txt files list only what differs from the first value that a field has here.
cluster:
  name: defaults
  tls: {ca: /defaults/ca, cert: /defaults/cert, key: /defaults/key}
  watchdog: {device: /defaults/watchdog}
  nodes:
    n1: {address: 198.18.0.1}
    n2: {address: 198.18.0.2, role: arbiter}
    n3: {address: 198.18.0.3, role: arbiter}
fencing:
  n1:
    levels:
      - - ipmi: {address: 198.18.1.1, username: defaults, password_file: /defaults/password}
        - redfish: {address: 198.18.1.2, username: defaults, password_file: /defaults/password}
        - agent: {name: fence_defaults}
        - webhook: {url: "https://defaults/off", status: {url: "https://defaults/", off: a = b}}
        - script: {path: /defaults/fence}
groups:
  defaults:
    database: mysql
    instances:
      - interface: defaults0
        vrid: 249
        addresses: [198.18.2.1/24]
        excluded: [198.18.2.2/24]
        routes: [{to: 198.18.3.0/24, next_hops: [198.18.2.8, 198.18.2.9]}]
        rules: [{from: 198.18.2.1/32, table: 249, priority: 249}]
    checks:
      - script: {path: /defaults/check}
      - tcp: {address: "198.18.0.1:1"}
      - http: {url: "http://defaults/"}
      - tls: {address: "198.18.0.1:1"}
      - mysql: {dsn_file: /defaults/dsn}
      - postgresql: {dsn_file: /defaults/dsn}
      - interface: {name: defaults0}
      - file: {path: /defaults/file}
      - process: {name: defaults}
      - ping: 198.18.2.8
      - arp: {address: 198.18.2.8, interface: defaults0}
    virtual_servers:
      defaults:
        addresses: ["198.18.2.1:1"]
        forwarding: direct
        real_servers: [198.18.4.1]
        checks: [{http: {}}, {dns: {}}]
notify:
  - script: /defaults/notify
  - keepalived: {notify: /defaults/notify}
  - fifo: /defaults/fifo
  - mail: {server: "defaults:587", from: a@defaults, to: [b@defaults]}
  - webhook: https://defaults/

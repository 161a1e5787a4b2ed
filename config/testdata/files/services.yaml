# Every kind of item, in its short and its long form.
cluster:
  name: orders
  tls: {ca: /etc/solevip/ca.crt, cert: "/etc/solevip/{node}.crt", key: "/etc/solevip/{node}.key"}
  nodes: {db1: {address: 10.0.0.5}, db2: {address: 10.0.0.6}, arb: {address: 10.0.0.7, role: arbiter}}
fencing:
  db1: {levels: [[{script: {path: /etc/solevip/fence.sh}}]]}
  db2: {levels: [[{script: {path: /etc/solevip/fence.sh}}]]}
groups:
  files:
    instances: [{interface: eth0, vrid: 50, addresses: [10.0.0.100/24]}]
    services:
      - agent: {name: LVM-activate, options: {vgname: san}}
      - mount: {device: /dev/san/files, path: /srv/files/, type: xfs, options: "noatime,nodev"}
      - mount: {device: LABEL=logs, path: /srv/files/logs}
        restarts: 1
      - unit: php8.2-fpm
        restarts: 0
        start_timeout: 5m
        stop_timeout: 10s
        interval: 1s
      - Addresses
      - unit: report@daily.timer
      - agent: ocf:heartbeat:Dummy
      - agent:
          name: Queue
          provider: acme
          id: queue
          options:
            Mode: 0755
            mode: yes
            log.Level: 1.10
            empty: ""
            bare:
            word: null
            day: 2026-01-02
            lines: |
              one
              two
  web:
    protection: lease
    instances: [{interface: eth0, vrid: 51, addresses: [10.0.0.101/24]}]
    services: [{unit: nginx}, {agent: Dummy}]
  plain:
    protection: lease
    instances: [{interface: eth0, vrid: 52, addresses: [10.0.0.102/24]}]
    services: [addresses]

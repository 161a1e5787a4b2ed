# Every key, with a value that is not its default.
cluster:
  name: orders
  copy_port: 7521
  port: 7421
  tls: {ca: /etc/solevip/ca.crt, cert: "/etc/solevip/{node}.crt", key: "/etc/solevip/{node}.key"}
  insecure: false
  rejoin: manual
  reconnect_grace: 45s
  watchdog: {device: /dev/watchdog, timeout: 5s}
  nodes:
    db1: {address: 10.0.0.5, role: member}
    db2: {address: 10.0.0.6, rejoin: auto, watchdog: {device: /dev/watchdog1, timeout: 2s}}
    db3: {address: "fd00::7", watchdog: {device: none}}
    ar1: {address: 10.0.0.8, role: arbiter}
    ar2: {address: 10.0.0.9, role: arbiter}
ledger: {backend: raft, ttl: 12s, margin: 200ms, failsafe: true}
fencing:
  db1:
    timeout: 2m
    verify_pause: 1s
    verify_timeout: 15s
    then: on
    levels:
      - - ipmi: {address: "[fd00:1::5]:6230", username: fence, password_env: BMC_PASSWORD, ciphers: [17], privilege: administrator, timeout: 5s, connect_timeout: 2s}
        - script: {path: /etc/solevip/off.sh, args: [--rack, "5", ""], timeout: 20s, off_must_succeed: false}
        - ipmi: {address: 10.1.0.5, username: fence, password_file: /etc/solevip/db1.pass, kg_file: /etc/solevip/db1.kg}
      - - webhook:
            url: "https://pdu.example.net/{target}/{action}?epoch={epoch}"
            method: PUT
            body: |
              {"outlet": 5,
               "state": {action:0|1}}
            server_name: pdu.internal
            headers_file: /etc/solevip/pdu.headers
            ca_file: /etc/solevip/pdu-ca.crt
            timeout: 3s
            connect_timeout: 1s
            status: {url: "https://pdu.example.net/{target}", method: POST, body: outlet=5, on: power.state = live, off: "power.state ~ ^(off|Off)$"}
  db2:
    levels: [[{webhook: {url: "https://pdu.example.net/6/off", fingerprint: 00112233445566778899aabbccddeeff00112233445566778899aabbccddeeff, trust_ack: true}}]]
  db3:
    levels:
      - - redfish:
            address: 10.1.0.7:8443
            username: fence
            password_file: /etc/solevip/db3.pass
            ca_file: /etc/solevip/bmc-ca.crt
            server_name: bmc3.example.net
            system: System.Embedded.1
            uuid: 4c4c4544-0042-3510-8052-B4C04F4E4D33
            timeout: 5s
            connect_timeout: 2s
        - redfish: {address: "fd00:1::7", username: fence, password_env: BMC3_PASSWORD, fingerprint: "00:11:22:33:44:55:66:77:88:99:AA:BB:CC:DD:EE:FF:00:11:22:33:44:55:66:77:88:99:AA:BB:CC:DD:EE:FF"}
      - - agent:
            name: fence_eaton_snmp
            options: {ip: 10.1.0.9, plug: 007, snmp_version: 3, ssl_secure: true, resourceGroup: Rack-5}
            password_file: /etc/solevip/pdu.pass
            secret_files: {snmp_priv_passwd: /etc/solevip/pdu.priv}
            environment: {HTTPS_PROXY: "http://10.0.0.1:3128", RETRIES: 3}
            environment_files: {AWS_SECRET_ACCESS_KEY: /etc/solevip/aws.key}
            timeout: 1m
        - agent: {name: /opt/agents/fence_ours, password_env: AGENT_PASSWORD}
groups:
  mysql:
    protection: fence
    accept: [released, new-boot, power-off-verified]
    members: [db2, db1]
    priority: {db1: 200}
    instances:
      - name: front
        interface: eth0
        vrid: 50
        addresses:
          - 10.0.0.100/24
          - {address: 10.0.0.101/32, interface: eth4, label: "eth4:vip", scope: link, preferred: false, bind: true, keep_prefix: true}
        excluded: [{address: 10.0.0.103/24, bind: false}, {address: 10.0.0.102/24, label: "eth0:spare", scope: host, keep_prefix: true}, {address: "fd00::100/64", interface: {db1: eth4, "*": eth5}, track_interface: true, preferred: true}]
        routes:
          - {to: 0.0.0.0/0, via: 10.0.0.1, source: 10.0.0.100, interface: {db1: eth0, "*": eth4}, table: 100, metric: 50}
          - {to: 10.9.0.0/16, type: blackhole, metric: 9}
          - {to: "2001:db8:9::/48", optional: true}
        rules:
          - {from: 10.0.0.100/32, table: 100, priority: 100}
          - {to: "2001:db8:9::/48", mark: 7, in: eth0, out: eth4, table: 101, priority: 101}
        accept_mode: false
        virtual_mac: {enabled: true, name: front, adverts: base}
        advert_interval: 250ms
        down_timer_adverts: 5
        track_interface: false
        checksum: no-pseudo-header
      - interface: {db1: eth1, db2: eth2}
        vrid: 50
        addresses: [{address: 10.2.0.100/24, track_interface: false}]
        version: 2
        advert_interval: 2s
        unicast: true
        unicast_addresses: {db1: 10.2.0.5}
        unicast_ttl: 254
        unicast_min_ttl: {db2: 253, "*": 254}
        auth: {password_file: /etc/solevip/vrrp.pass}
    node_port: 5000
    database:
      kind: mariadb
      alone_after: never
      down_after: 30s
      close_within: 20s
      hold_answers: false
      refuse_during_move: true
      rebuild_on_missing_log: false
      verify_in_background: false
      node_port: 5000
      replication_tls: {mode: verify-full, ca_file: /etc/ssl/db-ca.crt, cert_file: /etc/ssl/db.crt, key_file: /etc/ssl/db.key}
      addresses: {db1: 10.2.0.5}
      port: 3307
      socket: /run/mysqld/orders.sock
      data: /srv/orders
      unit: mariadb@orders.service
      rebuild_command: {path: /etc/solevip/promote.sh, args: [orders], user: mysql}
      username: solevip
      password_file: /etc/solevip/db1.pass
    hooks:
      promote: {path: /etc/solevip/promote.sh, args: [mysql], timeout: 1m}
      demote: {path: /etc/solevip/demote.sh, args: [mysql], timeout: 5s}
      post: {path: /etc/solevip/tell.sh, args: [mysql], timeout: 10s}
    announce: {repeat: 3, interval: 100ms, delay: 0s, refresh: 0, refresh_repeat: 2, verify: false}
    checks:
      - {name: server, mysql: {dsn_file: /etc/solevip/mysql.dsn, read_only: "off", query: SELECT 1, expect: 1}, interval: 2s, timeout: 1s, rise: 3, fall: 4}
      - mysql: {dsn_env: MYSQL_DSN}
      - interface: {name: eth0}
      - tcp: {address: "127.0.0.1:3306"}
      - {name: standby, postgresql: {dsn_file: /etc/solevip/mysql.dsn, read_only: "on", query: SELECT true, expect: t}}
      - postgresql: {dsn_env: MYSQL_DSN}
      - {name: primary, script: {path: /etc/solevip/sentinel.sh}, follows: Sentinel}
  nfs:
    protection: lease
    instances:
      - {interface: eth0, vrid: 51, addresses: [10.0.0.110/24], multicast_group: 224.0.0.118, source: {db1: 10.0.0.5}}
      - {interface: eth0, vrid: 51, addresses: ["fe80::110/64", "fd00::110/64"], multicast_group: "ff02::7512", source: {db1: "fe80::5", db2: "fe80::6"}}
      - {interface: eth0, vrid: 52, addresses: ["fd00::111/64"], link_local_first: false, unicast: true, unicast_addresses: {db1: "fd00::5", db2: "fd00::6"}, unicast_min_ttl: 64}
  proxy:
    protection: vrrp
    preempt: true
    preempt_delay: {db1: 20s, db2: 0s, "*": 10s}
    start_delay: 20s
    priority: {db2: 255}
    checks:
      - {script: {path: /etc/solevip/check.sh, args: [nginx], user: "nobody:adm"}, initial: bad, reverse: true, weight: -150}
      - http: {url: "https://127.0.0.1/health?token=x", status: [200, 204], body: "^ok", ca_file: /etc/solevip/web.crt}
      - tls: {address: "127.0.0.1:443", server_name: www.example.net, valid_for: 168h, ca_file: /etc/solevip/web.crt}
      - file: {path: /run/solevip/penalty}
        weight: -1
      - process: {name: nginx, least: 2}
        weight: 10
    instances: [{interface: eth3, vrid: 50, addresses: [10.3.0.1/24], version: 2, auth: {password_env: VRRP_PASSWORD}, unicast: true, unicast_peers: [10.3.0.5, 10.3.0.6, 10.3.0.8], unicast_any_source: true}]
metrics:
  listen: "[::]:9420"
  tls: {ca: /etc/solevip/metrics-ca.crt, cert: "/etc/solevip/metrics-{node}.crt", key: "/etc/solevip/metrics-{node}.key"}
  insecure: false
notify:
  - {script: /etc/solevip/notify.sh, groups: [mysql, nfs], events: [role, fence, blocked]}
  - script: {path: /etc/solevip/notify.sh, args: [--all], user: "nobody:nogroup", timeout: 1m}
  - keepalived:
      master: /etc/keepalived/master.sh
      backup: {path: /etc/keepalived/state.sh, args: [backup]}
      fault: {path: /etc/keepalived/state.sh, args: [fault]}
      stop: {path: /etc/keepalived/state.sh, args: [stop]}
      notify: {path: /etc/keepalived/notify.sh, args: [--quiet]}
      as: group
      name: VG_1
      user: keepalived_script
      timeout: 10s
    groups: [proxy]
  - keepalived: {master: {path: /etc/keepalived/state.sh, args: [master]}, notify: /etc/keepalived/notify.sh}
  - fifo: /run/solevip/events
  - fifo: {path: /run/solevip/keepalived, format: keepalived}
  - mail:
      server: mail.example.net:465
      tls: implicit
      ca_file: /etc/solevip/mail-ca.crt
      server_name: mx.example.net
      from: solevip <solevip@{node}.example.net>
      to: [ops@example.net, "On Call <oncall@example.net>"]
      username: solevip
      password_file: /etc/solevip/mail.pass
      helo: db.example.net
      gather: 5s
      pause: 1m
      timeout: 20s
      retry_for: 1h
    events: [blocked, unprotected, alarm, quorum-lost]
  - mail: {server: "127.0.0.1:25", tls: none, from: solevip@example.net, to: [root@localhost.localdomain]}
  - mail: {server: "mail.example.net:587", from: solevip@example.net, to: [ops@example.net], username: solevip, password_env: MAIL_PASSWORD}
  - webhook: {url: "https://hooks.example.net/T0/B1?x=y", headers_file: /etc/solevip/hook.headers, ca_file: /etc/solevip/hook-ca.crt, timeout: 5s, retry_for: 10m}
log: {level: debug, format: json}

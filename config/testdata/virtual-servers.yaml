# Every key of virtual servers, in every place.
cluster: {nodes: {lb1: {}, lb2: {}}}
groups:
  web:
    protection: vrrp
    instances: [{interface: eth0, vrid: 50, addresses: [10.0.0.100/24]}]
    virtual_servers:
      held:
        addresses: ["10.0.0.100:53"]
        protocol: udp
        marks: [100]
        family: ipv4
        nodes: [lb1]
        scheduler: mh
        scheduler_flags: [port]
        one_packet: true
        persistence: {timeout: 1m, prefix: 24}
        forwarding: {method: tunnel, encapsulation: gue, port: 6080, checksum: full}
        quorum: 2
        hysteresis: 1
        inhibit_on_failure: true
        drain: 1m
        down_at_stop: true
        script_timeout: 0s
        checks:
          - {name: all, tcp: {}, address: 10.0.1.1, port: 81, source: 10.0.0.5, interface: eth0, mark: 9, holder_only: false, interval: 1s, retry_interval: 1s, timeout: 1s, warmup: 1s, rise: 1, fall: 1, initial: good}
          - http: {uri: /up, host: www, status: [200, 301-302], body: up, not_body: down, match_headers: true, md5: 900150983cd24fb0d6963f7d28e17f72, https: true, server_name: www, insecure: false, ca_file: /ca}
          - tls: {server_name: www, valid_for: 24h, ca_file: /ca}
          - smtp: {helo: lb}
          - dns: {name: example.net, type: A}
          - udp: {send: 0001, reply: true, expect: 00 xx, min_length: 2, max_length: 9}
          - ping: {}
          - mysql: {dsn_file: /dsn, read_only: "on", query: SELECT 1, expect: 1}
          - mysql: {dsn_env: DSN}
          - script: {path: /check, args: [a], user: nobody, sets_weight: true}
          - file: {path: /load, weight: -1, reverse: false}
        on_up: {path: /up, args: [a], user: nobody}
        on_down: {path: /down, args: [a], user: nobody}
        real_servers:
          - address: 10.0.0.11
            weight: 2
            forwarding: {method: tunnel, encapsulation: gue, port: 6080, checksum: full}
            inhibit_on_failure: false
            max_connections: 9
            resume_connections: 5
            checks:
              - {name: own, tcp: {}, address: 10.0.1.1, port: 81, source: 10.0.0.5, interface: eth0, mark: 9, holder_only: false, interval: 1s, retry_interval: 1s, timeout: 1s, warmup: 1s, rise: 1, fall: 1, initial: good}
              - http: {uri: /up, host: www, status: [200, 301-302], body: up, not_body: down, match_headers: true, md5: 900150983cd24fb0d6963f7d28e17f72, https: true, server_name: www, insecure: false, ca_file: /ca}
              - tls: {server_name: www, valid_for: 24h, ca_file: /ca}
              - smtp: {helo: lb}
              - dns: {name: example.net, type: A}
              - udp: {send: 0001, reply: true, expect: 00 xx, min_length: 2, max_length: 9}
              - ping: {}
              - mysql: {dsn_file: /dsn, read_only: "on", query: SELECT 1, expect: 1}
              - mysql: {dsn_env: DSN}
              - script: {path: /check, args: [a], user: nobody, sets_weight: true}
              - file: {path: /load, weight: -1, reverse: false}
            on_up: {path: /up, args: [a], user: nobody}
            on_down: {path: /down, args: [a], user: nobody}
          - 10.0.0.12
        sorry_server: {address: 10.0.0.19, inhibit: true, forwarding: {method: tunnel, encapsulation: gue, port: 6080, checksum: full}}
virtual_servers:
  anycast:
    addresses: ["10.0.0.200:53"]
    protocol: udp
    marks: [200]
    family: ipv4
    nodes: [lb1]
    scheduler: mh
    scheduler_flags: [port]
    one_packet: true
    persistence: {timeout: 1m, prefix: 24}
    forwarding: {method: tunnel, encapsulation: gue, port: 6080, checksum: full}
    quorum: 2
    hysteresis: 1
    inhibit_on_failure: true
    drain: 1m
    down_at_stop: true
    script_timeout: 2m
    checks:
      - {name: all, tcp: {}, address: 10.0.1.1, port: 81, source: 10.0.0.5, interface: eth0, mark: 9, holder_only: false, interval: 1s, retry_interval: 1s, timeout: 1s, warmup: 1s, rise: 1, fall: 1, initial: good}
      - http: {uri: /up, host: www, status: [200, 301-302], body: up, not_body: down, match_headers: true, md5: 900150983cd24fb0d6963f7d28e17f72, https: true, server_name: www, insecure: false, ca_file: /ca}
      - tls: {server_name: www, valid_for: 24h, ca_file: /ca}
      - smtp: {helo: lb}
      - dns: {name: example.net, type: A}
      - udp: {send: 0001, reply: true, expect: 00 xx, min_length: 2, max_length: 9}
      - ping: {}
      - mysql: {dsn_file: /dsn, read_only: "on", query: SELECT 1, expect: 1}
      - mysql: {dsn_env: DSN}
      - script: {path: /check, args: [a], user: nobody, sets_weight: true}
      - file: {path: /load, weight: -1, reverse: false}
    on_up: {path: /up, args: [a], user: nobody}
    on_down: {path: /down, args: [a], user: nobody}
    real_servers:
      - address: 10.0.0.11
        weight: 2
        forwarding: {method: tunnel, encapsulation: gue, port: 6080, checksum: full}
        inhibit_on_failure: false
        max_connections: 9
        resume_connections: 5
        checks:
          - {name: own, tcp: {}, address: 10.0.1.1, port: 81, source: 10.0.0.5, interface: eth0, mark: 9, holder_only: false, interval: 1s, retry_interval: 1s, timeout: 1s, warmup: 1s, rise: 1, fall: 1, initial: good}
          - http: {uri: /up, host: www, status: [200, 301-302], body: up, not_body: down, match_headers: true, md5: 900150983cd24fb0d6963f7d28e17f72, https: true, server_name: www, insecure: false, ca_file: /ca}
          - tls: {server_name: www, valid_for: 24h, ca_file: /ca}
          - smtp: {helo: lb}
          - dns: {name: example.net, type: A}
          - udp: {send: 0001, reply: true, expect: 00 xx, min_length: 2, max_length: 9}
          - ping: {}
          - mysql: {dsn_file: /dsn, read_only: "on", query: SELECT 1, expect: 1}
          - mysql: {dsn_env: DSN}
          - script: {path: /check, args: [a], user: nobody, sets_weight: true}
          - file: {path: /load, weight: -1, reverse: false}
        on_up: {path: /up, args: [a], user: nobody}
        on_down: {path: /down, args: [a], user: nobody}
      - 10.0.0.12
    sorry_server: {address: 10.0.0.19, inhibit: true, forwarding: {method: tunnel, encapsulation: gue, port: 6080, checksum: full}}
ipvs:
  sync: {interface: eth0, id: 1, multicast_group: 224.0.0.82, port: 8849, ttl: 2, max_length: 1400}
  tcp_timeout: 1h
  tcp_fin_timeout: 1m
  udp_timeout: 1m

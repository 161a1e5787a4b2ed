# Imported from keepalived: ../../test/balancing/testdata/keepalived.conf
cluster:
  nodes: {lb1: {}}
virtual_servers:
  tcp-10-1-0-100-80:
    addresses: ["10.1.0.100:80"]
    protocol: tcp
    forwarding: direct
    scheduler: wrr
    quorum: 4
    hysteresis: 2
    sorry_server: {address: "10.1.0.19:80"}
    real_servers:
      - address: "10.1.0.11:80"
        weight: 3
        max_connections: 100
        resume_connections: 50
        checks:
          - {http: {uri: "/", status: [200-299], md5: "7803ffcaea43bb81a439fde13b29bc35"}, interval: 10s, timeout: 1m0s, rise: 1, fall: 2, retry_interval: 3s, initial: good}
      - address: "10.1.0.12:80"
        weight: 2
        checks:
          - {http: {uri: "/", status: [200-299], body: "(?i)(?s)^http/1.. 200.*?welcome", match_headers: true}, interval: 10s, timeout: 1m0s, rise: 1, fall: 2, retry_interval: 3s, initial: good}
      - address: "10.1.0.13:80"
        checks:
          - {tcp: {}, interval: 10s, timeout: 1m0s, rise: 1, fall: 2, retry_interval: 1s, initial: good}
  tcp-10-1-0-100-443:
    addresses: ["10.1.0.100:443"]
    protocol: tcp
    forwarding: nat
    scheduler: wlc
    persistence: {timeout: 50s, prefix: 24}
    inhibit_on_failure: true
    sorry_server: {address: "10.1.0.19:8443", inhibit: true}
    real_servers:
      - address: "10.1.0.11:443"
        checks:
          - {http: {uri: "/", status: [200-204], https: true, insecure: true}, interval: 10s, timeout: 1m0s, rise: 1, fall: 2, retry_interval: 3s, initial: good}
      - address: "10.1.0.12:80"
        checks:
          - {http: {uri: "/", status: [200-299], not_body: Welcome, match_headers: true}, interval: 10s, timeout: 1m0s, rise: 1, fall: 2, retry_interval: 3s, initial: good}
      - address: "10.1.0.13:80"
        checks:
          - {http: {uri: "/", status: [404]}, interval: 10s, timeout: 1m0s, rise: 1, fall: 2, retry_interval: 3s, initial: good}
  tcp-10-1-0-100-25:
    addresses: ["10.1.0.100:25"]
    protocol: tcp
    forwarding: tunnel
    scheduler: sh
    scheduler_flags: [fallback, port]
    on_up: {path: "/etc/solevip/note", args: ["quorum-up"]}
    on_down: {path: "/etc/solevip/note", args: ["quorum-down"]}
    script_timeout: 0s
    down_at_stop: true
    real_servers:
      - address: "10.1.0.11:25"
        on_up: {path: "/etc/solevip/note", args: ["up"]}
        on_down: {path: "/etc/solevip/note", args: ["down"]}
        checks:
          - {smtp: {helo: lb.example}, interval: 10s, timeout: 1m0s, rise: 1, fall: 2, retry_interval: 1s, initial: bad}
      - address: "10.1.0.12:25"
        forwarding: {method: tunnel, encapsulation: gue, port: 6080, checksum: full}
        checks:
          - {tcp: {}, interval: 10s, timeout: 1m0s, rise: 1, fall: 2, retry_interval: 1s, initial: bad}
  udp-10-1-0-100-53:
    addresses: ["10.1.0.100:53"]
    protocol: udp
    forwarding: nat
    scheduler: rr
    one_packet: true
    real_servers:
      - address: "10.1.0.11:53"
        checks:
          - {dns: {name: example.net, type: A}, interval: 10s, timeout: 1m0s, rise: 1, fall: 2, initial: good}
      - address: "10.1.0.12:53"
        checks:
          - {udp: {send: "00", reply: true}, interval: 10s, timeout: 1m0s, rise: 1, fall: 2, retry_interval: 1s, initial: good}
      - address: "10.1.0.13:53"
        checks:
          - {ping: {}, interval: 10s, timeout: 10s, rise: 1, fall: 2, retry_interval: 1s, initial: good}
  sctp-10-1-0-100-3868:
    addresses: ["10.1.0.100:3868"]
    protocol: sctp
    forwarding: direct
    scheduler: wlc
    real_servers:
      - address: "10.1.0.11:3868"
        weight: 5
        checks:
          - {script: {path: "/etc/solevip/weigh", sets_weight: true}, interval: 10s, timeout: 1m0s, rise: 1, fall: 1, initial: good}
      - address: "10.1.0.12:3868"
        weight: 5
        checks:
          - {file: {path: "/run/load", weight: 2}, interval: 1s, rise: 1, fall: 1, initial: good}
  tcp-fd01--100-80:
    addresses: ["[fd01::100]:80"]
    protocol: tcp
    forwarding: direct
    scheduler: mh
    persistence: {timeout: 6m0s, prefix: 64}
    checks:
      - {tcp: {}, interval: 10s, timeout: 1m0s, rise: 1, fall: 2, retry_interval: 1s, initial: good}
    real_servers:
      - address: "[fd01::11]:80"
  tcp-10-1-0-101:
    addresses: [10.1.0.101]
    protocol: tcp
    forwarding: direct
    scheduler: wlc
    persistence: {timeout: 6m0s}
    checks:
      - {tcp: {}, port: 80, interval: 10s, timeout: 1m0s, rise: 1, fall: 2, retry_interval: 1s, initial: good}
    real_servers:
      - address: 10.1.0.11
  fwmark-7:
    marks: [7]
    family: ipv4
    forwarding: direct
    scheduler: wlc
    checks:
      - {tcp: {}, port: 80, interval: 10s, timeout: 1m0s, rise: 1, fall: 2, retry_interval: 1s, initial: good}
    real_servers:
      - address: 10.1.0.12
  several:
    addresses: ["10.1.0.110:80", "10.1.0.111:80", "10.1.0.112:8080"]
    protocol: tcp
    marks: [8]
    family: ipv4
    forwarding: direct
    scheduler: wlc
    real_servers:
      - address: 10.1.0.11
        checks:
          - {tcp: {}, port: 80, interval: 10s, timeout: 1m0s, rise: 1, fall: 2, retry_interval: 1s, initial: good}
      - address: 10.1.0.13
ipvs:
  tcp_timeout: 11m40s
  tcp_fin_timeout: 1m10s
  udp_timeout: 1m17s
  sync: {interface: {lb1: eth0}, id: 9, multicast_group: 224.0.0.82, port: 8850, ttl: 2, max_length: 1200}

# Mistakes in services. No message may repeat hunter2.
cluster:
  name: orders
  tls: {ca: /etc/solevip/ca.crt, cert: "/etc/solevip/{node}.crt", key: "/etc/solevip/{node}.key"}
  nodes: {db1: {address: 10.0.0.5}, db2: {address: 10.0.0.6}, arb: {address: 10.0.0.7, role: arbiter}}
fencing:
  db1: {levels: [[{script: {path: /etc/solevip/fence.sh}}]]}
  db2: {levels: [[{script: {path: /etc/solevip/fence.sh}}]]}
groups:
  words:
    instances: [{interface: eth0, vrid: 50, addresses: [10.0.0.100/24]}]
    services:
      - nginx
      - systemd:nginx
      - unit:nginx
      - ocf:heartbeat:nginx password=hunter2
      - /srv/files
      - adresses
      - addresses
      - addresses
      - ""
      -
      - [nginx]
      - addresses:
      - service: nginx
      - restarts: 1
      - {unit: a, agent: Dummy}
      - {unit: b, timeout: 5s}
      - {unit: c, restarts: -1, interval: 5}
      - marker: addresses
  units:
    instances: [{interface: eth0, vrid: 51, addresses: [10.0.0.101/24]}]
    services:
      - unit: "nfs-*"
      - unit: --all
      - unit: getty@
      - unit: getty@.service
      - unit: solevip
      - unit: systemd:nginx
      - unit: /etc/systemd/system/a.service
      - unit: .service
      - unit: user.slice
      - unit: {name: nginx}
      - unit: twice
      - unit: twice.service
      - unit: mariadb
  mounts:
    instances: [{interface: eth0, vrid: 52, addresses: [10.0.0.102/24]}]
    services:
      - mount: /srv/files
      - mount: {device: /dev/a, directory: /srv/a, fstype: xfs}
      - mount: {device: /dev/a, path: /srv/a, options: noatime,nodev}
      - mount: {device: /dev/a, path: /srv/a, options: [noatime], restarts: 1}
      - mount: {device: -a, path: srv, type: -t xfs, options: -o ro}
      - mount: {device: tmpfs, path: /}
      - mount: {device: tmpfs, path: /srv/../var/}
      - mount: {device: tmpfs, path: /var/lib/solevip/raft}
      - mount: {device: tmpfs, path: /opt}
      - mount: {device: tmpfs, path: /var/lib/mysql}
      - mount: {device: /dev/inner, path: /srv/outer/inner}
      - agent: {name: Filesystem, id: bound, options: {device: /srv/outer/part, directory: /srv/bound}}
      - mount: {device: UUID=1234, path: /srv/outer}
      - mount: {device: /dev/disk/by-uuid/1234, path: /srv/outer2}
      - agent: {name: Filesystem, options: {device: /dev/b, directory: /srv/outer/}}
  agents:
    instances: [{interface: eth0, vrid: 53, addresses: [10.0.0.103/24]}]
    services:
      - agent: {name: nginx, params: {port: 80}}
      - agent: {name: nginx, port: 80}
      - {agent: nginx, options: {port: 80}}
      - agent: systemd:nginx
      - agent: ../../bin/sh
      - agent: "ocf:..:sh"
      - agent: {name: "ocf:acme:a", provider: other, id: a b}
      - agent: {name: a, options: {password=hunter2}}
      - agent: {name: a, options: {password: a,hunter2}}
      - agent: {name: a, options: {password: !hunter2 , b: "\0", c: [d]}}
      - agent: {name: a, options: {OCF_RESKEY_b: c, d e: f}}
      - agent: {name: exportfs, options: {password: hunter2}}
      - agent: {name: exportfs, options: {fsid: 2}}
  others:
    instances: [{interface: eth0, vrid: 54, addresses: [10.0.0.104/24]}]
    database: mariadb
    hooks: {post: /opt/hooks/post}
    services:
      - unit: twice
      - mount: {device: /dev/c, path: /srv/outer/other}
      - agent: {name: exportfs, options: {password: hunter2}}
  leased:
    instances: [{interface: eth0, vrid: 55, addresses: [10.0.0.105/24]}]
    protection: lease
    services:
      - mount: {device: /dev/d, path: /srv/d}
      - agent: Filesystem
      - unit: srv-e.mount

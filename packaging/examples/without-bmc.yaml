# One virtual IP on machines that have neither a BMC nor a switched PDU.
# "solevip init --protection lease" writes a file like this, and the certificates.
#
# What protection: lease promises
#   A node brings the address up only with a lease that two of the three nodes agreed on. Its kernel
#   drops the address when the lease ends, even if solevip hangs or is killed. Only then does
#   another node take it. A network split never gives you two holders.
#
# What it does not promise
#   Nothing cuts the old holder's power. Its service may go on writing to shared storage or to
#   replicas. A virtual machine that was paused may answer for the rest of its lease when it resumes.
#
# Use this for proxies, DNS servers and gateways. Shared storage needs protection: fence.
# A database can also use protection: lease; see three-virtual-machines.yaml.
# A hypervisor, a cloud API or a hardware watchdog can take the place of a BMC: see docs/fencing.md.
cluster:
  name: web
  tls:
    ca: /etc/solevip/ca.crt
    cert: /etc/solevip/{node}.crt
    key: /etc/solevip/{node}.key
  nodes:
    web1: {address: 10.0.0.5}
    web2: {address: 10.0.0.6}
    arb: {address: 10.0.0.7, role: arbiter}    # only votes; any small machine will do

groups:
  web:
    protection: lease
    priority: {web1: 200, web2: 100}
    instances:
      - {interface: eth0, vrid: 100, addresses: [10.0.0.100/24]}

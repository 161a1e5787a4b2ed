# What goes into the .deb and the .rpm. packages.sh sets the variables and makes the folders.
name: solevip
arch: ${ARCH}
platform: linux
version: ${PACKAGE_VERSION}
version_schema: none
section: net
priority: optional
maintainer: the solevip authors <solevip@users.noreply.github.com>
description: |
  virtual IP and database failover without split brain
  Before a node brings a VIP up it wins a lease that a majority agreed
  on, and confirms that the previous holder has stopped, if need be by fencing.
  Failover of MariaDB, MySQL and PostgreSQL is built in.
homepage: https://github.com/solevip/solevip
license: Apache-2.0
contents:
  - src: root/
    dst: /
    type: tree
    # These belong to the system. nfpm knows the other such directories by itself.
    disown_subtree: [/usr/lib/systemd, /usr/lib/systemd/system, /usr/lib/systemd/system-generators, /usr/lib/sysusers.d, /usr/share/zsh/vendor-completions, /usr/share/zsh/site-functions]
  - {dst: /etc/solevip, type: dir, file_info: {mode: 0750}}
  - {packager: deb, src: deb/changelog.gz, dst: /usr/share/doc/solevip/changelog.gz, file_info: {mode: 0644}}
  - {packager: deb, src: deb/copyright, dst: /usr/share/doc/solevip/copyright, file_info: {mode: 0644}}
  - {packager: deb, src: deb/lintian-overrides, dst: /usr/share/lintian/overrides/solevip, file_info: {mode: 0644}}
scripts:
  preinstall: scripts/preinstall.sh
  postinstall: scripts/postinstall.sh
  preremove: scripts/preremove.sh
  postremove: scripts/postremove.sh
# Nothing is required or recommended. The daemon talks to the kernel by netlink, and to a BMC by
# itself. Only doctor runs nft, to name a rule that stops packets.
suggests: [nftables, fence-agents]
overrides:
  rpm: {suggests: [nftables]}
rpm:
  buildhost: localhost # or the name of the machine would be in the package

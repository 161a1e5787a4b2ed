# What "make packages" puts into the .deb and the .rpm. Make fills in the variables.
name: solevip
arch: ${ARCH}
platform: linux
version: ${PACKAGE_VERSION}
version_schema: none
section: net
priority: optional
maintainer: the solevip authors <solevip@users.noreply.github.com>
description: |
  a virtual-IP manager for services that must never run twice
  Before a node brings an address up it wins a lease that a majority agreed
  on, and proves the former holder harmless, if need be by cutting its power.
homepage: https://github.com/solevip/solevip
license: Apache-2.0
depends: [nftables]
contents:
  - src: ${ROOT}/
    dst: /
    type: tree
    expand: true
    # These belong to the system. nfpm knows the other such directories by itself.
    disown_subtree: [/lib/systemd, /lib/systemd/system, /usr/share/zsh/vendor-completions, /usr/share/zsh/site-functions]
  - {dst: /etc/solevip, type: dir, file_info: {mode: 0750}}
scripts:
  postinstall: packaging/scripts/postinstall.sh
  preremove: packaging/scripts/preremove.sh
  postremove: packaging/scripts/postremove.sh
overrides:
  deb: {depends: [nftables, passwd], recommends: [iproute2], suggests: [fence-agents]} # the agents bring dozens of packages
  rpm: {depends: [nftables, /usr/sbin/groupadd]}

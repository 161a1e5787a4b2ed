// Package nspawn runs Debian machines with systemd as PID 1, in containers of systemd-nspawn. The
// members db1 and db2 have Debian's database package and a BMC each; arb is the arbiter, and client
// is the administrator's machine. Their addresses are those of the README. A lab can have a third
// member, db3, in place of arb.
//
// It owns the machines' disks, power and cables. Each boot has a new boot id, /run and network
// namespace. A power cut kills every process, but loses nothing that was written and not synced.
// It touches only namespaces and cgroups that it made, and the host needs no systemd.
//
// It knows nothing of solevip. test/setup-systemd.sh makes the systems that the machines boot.
package nspawn

// Package guest runs virtual machines with Debian's kernel, for tests of what a network namespace
// can't show: boots, a hardware watchdog, and kernel modules such as IPVS, VLANs and bonding.
//
// A guest is a qemu process that emulates its processor in software, so it runs wherever qemu does.
// It boots from an [Image] with programs of this system, and shares one directory with it. Commands
// and their output pass through that directory and a serial line, never through the guest's network.
// All state is in files, so that several processes can use the same [Machine].
//
// The package knows nothing of solevip, and makes no networks: package lab builds clusters with it.
package guest

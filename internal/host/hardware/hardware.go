// Package hardware finds out which machine this is, by what its firmware and its network cards say.
//
// It is given the machine's files, and judges nothing: whether two boots were on one machine is for the ledger.
package hardware

import (
	"crypto/sha256"
	"encoding/hex"
	"io/fs"
	"path"
	"slices"
	"strings"
)

// Machine is what is known of one.
type Machine struct {
	// ID is a text that the machine has after each start, and no other machine has. It is "" where there is none to rely on.
	ID string
	// Virtual says that a hypervisor runs it, which may start it again on another host, with everything that it could be known by.
	Virtual bool
}

// Inspect identifies the machine from /proc and /sys. files is the root file system.
func Inspect(files fs.FS) Machine {
	f := folder{files}
	if f.virtual() {
		return Machine{Virtual: true}
	}
	for _, id := range []string{f.uuid(), f.serial(), f.card()} {
		if id != "" {
			sum := sha256.Sum256([]byte(id)) // the ledger needn't know the number itself
			return Machine{ID: hex.EncodeToString(sum[:8])}
		}
	}
	return Machine{}
}

// UUID is the machine's, as its firmware has it and as the devices that cut its power may say it;
// "" where there is none to rely on. A virtual machine has one, too.
func UUID(files fs.FS) string { return folder{files}.uuid() }

type folder struct{ fs.FS }

// read is a file without the space around it, or "" when it can't be read, as in many containers.
func (f folder) read(name string) string {
	b, _ := fs.ReadFile(f, name)
	return strings.Trim(string(b), " \t\n\x00")
}

func (f folder) has(name string) bool {
	_, err := fs.Stat(f, name)
	return err == nil
}

const dmi = "sys/class/dmi/id"

// hypervisors are words in what a virtual machine's firmware says of its maker and model. Amazon's machines without a hypervisor are among them:
// they start on other hardware, too.
var hypervisors = []string{
	"qemu", "kvm", "vmware", "virtualbox", "innotek", "xen", "bochs", "parallels", "bhyve", "virtual machine", "virtualization", "amazon ec2",
	"google compute engine", "openstack", "alibaba cloud", "digitalocean", "ovirt", "nutanix ahv",
}

func (f folder) virtual() bool {
	for line := range strings.Lines(f.read("proc/cpuinfo")) {
		name, value, _ := strings.Cut(line, ":")
		switch strings.TrimSpace(name) {
		case "flags": // x86
			if slices.Contains(strings.Fields(value), "hypervisor") {
				return true
			}
		case "platform": // POWER: a partition
			if strings.Contains(value, "pSeries") {
				return true
			}
		}
	}
	if f.has("sys/hypervisor/type") || f.has("proc/device-tree/hypervisor") || strings.Contains(f.read("proc/sysinfo"), "VM00") {
		return true
	}
	var model []string
	for _, name := range []string{"sys_vendor", "product_name", "board_vendor", "bios_vendor"} {
		model = append(model, strings.ToLower(f.read(path.Join(dmi, name))))
	}
	return slices.ContainsFunc(hypervisors, func(word string) bool { return strings.Contains(strings.Join(model, "\n"), word) })
}

// constant are numbers that a vendor gave to whole series.
var constant = []string{
	"03000200-0400-0500-0006-000700080009", "00020003-0004-0005-0006-000700080009", "12345678-1234-5678-90ab-cddeefaabbcc",
	"0123456789", "123456789", "1234567890",
}

// placeholders are words in what a vendor never filled in.
var placeholders = []string{"o.e.m", "oem", "default", "specified", "serial", "none", "n/a", "unknown", "empty", "invalid", "filled", "applicable"}

// unique is a number in lower case, or "" when it was never given.
func unique(number string) string {
	number = strings.ToLower(number)
	digits := map[rune]bool{}
	for _, r := range strings.ReplaceAll(number, "-", "") {
		digits[r] = true
	}
	if len(digits) < 3 || slices.Contains(constant, number) || slices.ContainsFunc(placeholders, func(word string) bool { return strings.Contains(number, word) }) {
		return ""
	}
	return number
}

func (f folder) uuid() string { return unique(f.read(path.Join(dmi, "product_uuid"))) }

// serial is the number of a model, which another model may have as well.
func (f folder) serial() string {
	model := f.read(path.Join(dmi, "sys_vendor")) + " " + f.read(path.Join(dmi, "product_name"))
	for _, name := range []string{dmi + "/product_serial", dmi + "/board_serial", "proc/device-tree/serial-number"} {
		if n := unique(f.read(name)); n != "" {
			return model + " " + n
		}
	}
	return ""
}

// card is the lowest address that a built-in network card was made with. Containers mostly see none: what they have is made up, or a part of
// a card that another machine may get.
func (f folder) card() string {
	const links = "sys/class/net"
	all, _ := fs.ReadDir(f, links)
	var out []string
	for _, l := range all {
		at := path.Join(links, l.Name())
		if !f.has(at+"/device/vendor") || f.has(at+"/device/physfn") {
			continue
		}
		own := f.read(at + "/bonding_slave/perm_hwaddr")
		if own == "" && f.read(at+"/addr_assign_type") == "0" {
			own = f.read(at + "/address")
		}
		if own = unique(own); own != "" {
			out = append(out, own)
		}
	}
	if len(out) == 0 {
		return ""
	}
	return slices.Min(out)
}

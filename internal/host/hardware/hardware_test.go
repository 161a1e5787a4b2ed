package hardware

import (
	"strings"
	"testing"
	"testing/fstest"
)

// files are of a machine: name and content, in turn.
func files(pairs ...string) fstest.MapFS {
	out := fstest.MapFS{}
	for i := 0; i < len(pairs); i += 2 {
		out[pairs[i]] = &fstest.MapFile{Data: []byte(pairs[i+1] + "\n")}
	}
	return out
}

const (
	cpu    = "proc/cpuinfo"
	uuid   = "sys/class/dmi/id/product_uuid"
	serial = "sys/class/dmi/id/product_serial"
	vendor = "sys/class/dmi/id/sys_vendor"
	own    = "4c4c4544-0042-3510-8052-b4c04f4d3432"
)

func TestAMachineIsKnownByItsFirmware(t *testing.T) {
	iron := "processor : 0\nflags\t\t: fpu vme de"
	card := []string{"sys/class/net/eno1/device/vendor", "0x8086", "sys/class/net/eno1/addr_assign_type", "0", "sys/class/net/eno1/address", "3c:ec:ef:01:02:03"}
	for _, row := range []struct {
		name           string
		files          []string
		known, virtual bool
	}{
		{"a server", []string{cpu, iron, vendor, "Dell Inc.", uuid, own}, true, false},
		{"the number that a vendor gave to a whole series", []string{cpu, iron, uuid, "03000200-0400-0500-0006-000700080009"}, false, false},
		{"nothing but zeros", []string{cpu, iron, uuid, "00000000-0000-0000-0000-000000000000", serial, "To be filled by O.E.M."}, false, false},
		{"a serial number alone", []string{cpu, iron, uuid, "ffffffff-ffff-ffff-ffff-ffffffffffff", serial, "CZ3021XK7P"}, true, false},
		{"a network card alone", append([]string{cpu, iron, serial, "Default string"}, card...), true, false},
		{"a card that was given another address", append([]string{cpu, iron}, append(card[:3:3], "3", card[4], card[5])...), false, false},
		{"a board without DMI", []string{cpu, "processor : 0", "proc/device-tree/serial-number", "10000000a1b2c3d4\x00"}, true, false},
		{"a container that can't read any of it", []string{cpu, iron, "sys/class/net/eth0/address", "02:42:ac:11:00:02"}, false, false},
		{"a virtual machine, whose UUID goes with it", []string{cpu, iron + " hypervisor", uuid, own}, false, true},
		{"one of another architecture", []string{cpu, "processor : 0", vendor, "QEMU", uuid, own}, false, true},
		{"a cloud's machine without a hypervisor", []string{cpu, iron, vendor, "Amazon EC2", uuid, own}, false, true},
		{"no files at all", nil, false, false},
	} {
		is := Inspect(files(row.files...))
		if (is.ID != "") != row.known || is.Virtual != row.virtual {
			t.Errorf("%s: %+v", row.name, is)
		}
	}
}

// Of a virtual machine the UUID says which one it is, though not on which hardware it runs.
func TestTheUUIDIsWhatDevicesMaySay(t *testing.T) {
	for _, row := range []struct{ name, text, want string }{
		{"a server, as older kernels write it", strings.ToUpper(own), own},
		{"nothing but zeros", "00000000-0000-0000-0000-000000000000", ""},
		{"nothing but ones", "FFFFFFFF-FFFF-FFFF-FFFF-FFFFFFFFFFFF", ""},
		{"a vendor's default", "03000200-0400-0500-0006-000700080009", ""},
	} {
		if got := UUID(files(cpu, "flags : hypervisor", uuid, row.text)); got != row.want {
			t.Errorf("%s: %q, want %q", row.name, got, row.want)
		}
	}
	if got := UUID(files(cpu, "")); got != "" {
		t.Errorf("a container that can't read it: %q", got)
	}
}

func TestMachinesAreToldApart(t *testing.T) {
	a, again := Inspect(files(uuid, own)), Inspect(files(uuid, own, serial, "new"))
	b := Inspect(files(uuid, "5"+own[1:]))
	if a != again || a == b {
		t.Errorf("one machine is %v and then %v; another one is %v", a, again, b)
	}
}

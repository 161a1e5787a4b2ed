package agent

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/solevip/solevip/fence"
	"github.com/solevip/solevip/test/kit/bmc"
	"github.com/solevip/solevip/test/kit/need"
	"github.com/solevip/solevip/test/kit/redfishbmc"
	"github.com/solevip/solevip/test/kit/tier"
)

// The tests of this file run the agents of Debian's package fence-agents.

func installed(t testing.TB) {
	t.Helper()
	if _, err := find("fence_ipmilan"); err != nil {
		need.Available(t, err)
	}
}

const password = "s3cret-of-bmc"

// simulated starts an ipmi_sim with a host that is switched on, and fence_ipmilan for it.
func simulated(t testing.TB, values map[string]string) (*bmc.BMC, *Device) {
	t.Helper()
	installed(t)
	need.Available(t, bmc.Available())
	b, err := bmc.Start(t.Context(), bmc.Options{Dir: t.TempDir(), Name: "db1", Password: password, Boot: "exec sleep 1000"})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if err := b.Close(); err != nil {
			t.Error(err)
		}
	})
	if err := b.PowerOn(); err != nil {
		t.Fatal(err)
	}
	host, port, _ := strings.Cut(b.Addr(), ":")
	o := Options{
		Values:  map[string]string{"ip": host, "ipport": port, "username": "fence", "lanplus": "1", "cipher": "3", "power_wait": "0"},
		Secrets: map[string]string{"password": password},
	}
	o.Values["ipmitool_timeout"] = "15" // seconds, after which it sends a command again; the simulator runs scripts before it answers
	for name, value := range values {
		o.Values[name] = value
	}
	m, err := Read(t.Context(), "fence_ipmilan")
	if err != nil {
		t.Fatal(err)
	}
	d, err := New(m, o)
	if err != nil {
		t.Fatal(err)
	}
	return b, d
}

func TestIPMILanCutsThePower(t *testing.T) {
	tier.Lab(t)
	b, d := simulated(t, nil)
	if err := d.Validate(t.Context()); err != nil {
		t.Errorf("validate: %v", err)
	}
	if power, err := d.Status(t.Context(), shot); power != fence.PowerOn || err != nil {
		t.Fatalf("power %v (%v)", power, err)
	}
	if r := run(t, d); r.Outcome != fence.Off {
		t.Fatalf("got %+v", r)
	}
	if r := run(t, d); r.Outcome != fence.Off || !strings.HasPrefix(r.Detail, "already off") {
		t.Errorf("the second time: %+v", r)
	}
	if err := d.On(t.Context(), shot); err != nil {
		t.Errorf("on: %v", err)
	}
	if power, err := d.Status(t.Context(), shot); power != fence.PowerOn || err != nil {
		t.Errorf("power %v (%v)", power, err)
	}
	if commands, err := b.Commands(); err != nil || strings.Join(commands, ",") != "set power 0,set power 1" {
		t.Errorf("the BMC was told %q (%v)", commands, err)
	}
}

func TestIPMILanOfAStuckBMCIsNotOff(t *testing.T) {
	tier.Lab(t)
	// The agent gives each run of ipmitool no more than this time, too, which a busy machine must keep.
	b, d := simulated(t, map[string]string{"power_timeout": "5"})
	if err := b.Stuck(true); err != nil {
		t.Fatal(err)
	}
	if r := run(t, d); r.Outcome != fence.NotOff || !strings.Contains(r.Detail, "Timed out waiting to power OFF") {
		t.Errorf("got %+v", r)
	}
}

func TestIPMILanOfADeadBMCIsUnknown(t *testing.T) {
	tier.Lab(t)
	b, d := simulated(t, map[string]string{"power_timeout": "60"})
	if err := b.Freeze(); err != nil {
		t.Fatal(err)
	}
	d.options.Timeout = 2 * time.Second
	power, err := d.Status(t.Context(), shot)
	if power != fence.PowerUnknown || err == nil || !strings.Contains(err.Error(), "time limit of 2s") {
		t.Errorf("got %v %v", power, err)
	}
	if err := b.Thaw(); err != nil {
		t.Fatal(err)
	}
}

func TestIPMILanWithAWrongPasswordIsUnknown(t *testing.T) {
	tier.Lab(t)
	_, d := simulated(t, nil)
	d.options.Secrets["password"] = "wr0ng-password"
	if power, err := d.Status(t.Context(), shot); power != fence.PowerUnknown || err == nil || strings.Contains(err.Error(), "wr0ng") {
		t.Errorf("got %v %v", power, err)
	}
}

// The agent knows what its metadata doesn't say.
func TestValidateFindsWhatMetadataHides(t *testing.T) {
	tier.Lab(t)
	installed(t)
	d, err := New(described(t, "fence_ipmilan"), Options{Values: map[string]string{"username": "fence"}, Secrets: map[string]string{"password": "x"}})
	if err != nil {
		t.Fatal(err)
	}
	if err := d.Validate(t.Context()); err == nil || !strings.Contains(err.Error(), "fence address") {
		t.Errorf("got %v", err)
	}
}

func TestDummy(t *testing.T) {
	tier.Lab(t)
	installed(t)
	file := filepath.Join(t.TempDir(), "power")
	if err := os.WriteFile(file, []byte("on"), 0o600); err != nil {
		t.Fatal(err)
	}
	m := described(t, "fence_dummy")
	o := Options{Values: map[string]string{"status_file": file}}
	if p := m.Check(o); len(p) != 1 || !p[0].Doubt {
		t.Errorf("a dummy without a doubt: %v", p)
	}
	d, err := New(m, o)
	if err != nil {
		t.Fatal(err)
	}
	if r := run(t, d); r.Outcome != fence.Off {
		t.Errorf("got %+v", r)
	}
	if text, err := os.ReadFile(file); string(text) != "off" || err != nil {
		t.Errorf("the file says %q (%v)", text, err)
	}
	if err := os.WriteFile(file, []byte("neither"), 0o600); err != nil {
		t.Fatal(err)
	}
	if power, err := d.Status(t.Context(), shot); power != fence.PowerUnknown || err == nil {
		t.Errorf("a power that is neither: %v %v", power, err)
	}
}

// strip is fence_apc_snmp, with programs in place of net-snmp's that play its power strip: outlet 5 reads
// what is in the file, and obeys only when it is on.
func strip(t *testing.T, state string) (d *Device, file string) {
	t.Helper()
	installed(t)
	dir := t.TempDir()
	file = filepath.Join(dir, "state")
	values := map[string]string{"ip": "127.0.0.1", "plug": "5", "snmp_version": "2c"}
	for name, script := range map[string]string{
		"snmpwalk": "echo .1.3.6.1.2.1.1.2.0 .1.3.6.1.4.1.318.1.3.4.5",
		"snmpget":  "for last; do :; done; echo $last $(cat " + file + ")",
		"snmpset":  "grep -qx 1 " + file + " && echo 2 >" + file + "; echo done",
	} {
		path := filepath.Join(dir, name)
		if err := os.WriteFile(path, []byte("#!/bin/sh\n"+script+"\n"), 0o755); err != nil {
			t.Fatal(err)
		}
		values[name+"_path"] = path
	}
	if err := os.WriteFile(file, []byte(state), 0o600); err != nil {
		t.Fatal(err)
	}
	d, err := New(described(t, "fence_apc_snmp"), Options{Values: values})
	if err != nil {
		t.Fatal(err)
	}
	return d, file
}

// To this agent an outlet in the state 4, which is unknown, is off.
func TestStripThatDoesNotKnowIsNoProof(t *testing.T) {
	tier.Lab(t)
	d, _ := strip(t, "4")
	if power, err := d.Status(t.Context(), shot); power != fence.PowerOff || err != nil {
		t.Fatalf("the agent knows better now: %v (%v)", power, err)
	}
	if r := run(t, d); r.Outcome != fence.Unknown || !errors.Is(r.Err, fence.ErrGuess) {
		t.Errorf("got %+v", r)
	}
}

// TestStripThatLosesSightBeforeItSwitches: the agent reads the outlet once more before it switches, and does nothing where that says off.
func TestStripThatLosesSightBeforeItSwitches(t *testing.T) {
	tier.Lab(t)
	d, _ := strip(t, "4")
	if err := d.Off(t.Context(), shot); !errors.Is(err, errIdle) {
		t.Errorf("off: %v", err)
	}
}

func TestStripThatWasOnIsProof(t *testing.T) {
	tier.Lab(t)
	d, file := strip(t, "1")
	if r := run(t, d); r.Outcome != fence.Off || !r.Commanded {
		t.Errorf("got %+v", r)
	}
	if text, err := os.ReadFile(file); strings.TrimSpace(string(text)) != "2" || err != nil {
		t.Errorf("the outlet is %q (%v)", text, err)
	}
}

// Options without which an agent fails, or tells its password to everybody, though its metadata doesn't want them.
func TestOptionsThatHypervisorsNeed(t *testing.T) {
	tier.Lab(t)
	installed(t)
	for _, row := range []struct{ agent, given, says string }{
		{"fence_pve", "", "option pve_node_auto: is missing"},
		{"fence_pve", "pve_node", ""},
		{"fence_vmware_rest", "", "option ssl: is missing: the password goes over the network in plain text"},
		{"fence_vmware_rest", "ssl", ""},
		{"fence_vmware_rest", "ssl_insecure", "option ssl_insecure: lets an attacker on the network fake"},
	} {
		o := Options{Values: map[string]string{"ip": "10.1.0.9", "username": "fence", "plug": "1"}}
		if row.given != "" {
			o.Values[row.given] = "1"
		}
		said := ""
		for _, p := range described(t, row.agent).Check(o) {
			if p.Option != "" {
				said += p.String()
			}
		}
		if !strings.HasPrefix(said, row.says) || (said == "") != (row.says == "") {
			t.Errorf("%s with %q: %q, want %q", row.agent, row.given, said, row.says)
		}
	}
}

// fence_redfish and package redfish agree on what a BMC says.
func TestRedfishAgent(t *testing.T) {
	tier.Lab(t)
	installed(t)
	b := redfishbmc.New(t, map[string]*redfishbmc.Machine{
		"1": {UUID: "4c4c4544-0042-3510-8052-b4c04f4e4d31", Power: "On"},
		"2": {UUID: "4c4c4544-0042-3510-8052-b4c04f4e4d32", Power: "On", Lag: 300 * time.Millisecond},
	})
	host, port, _ := strings.Cut(b.Address(), ":")
	m := described(t, "fence_redfish")
	o := Options{
		Values:  map[string]string{"ip": host, "ipport": port, "username": redfishbmc.Username, "ssl_insecure": "1", "power_wait": "0"},
		Secrets: map[string]string{"password": redfishbmc.Password},
	}
	if _, err := New(m, o); err == nil || !strings.Contains(err.Error(), "option systems_uri: is missing: without this option the agent powers off the BMC's last system") {
		t.Errorf("a guess among systems: %v", err)
	}
	o.Values["systems_uri"] = redfishbmc.Systems + "/2"
	d, err := New(m, o)
	if err != nil {
		t.Fatal(err)
	}
	if r := run(t, d); r.Outcome != fence.Off || b.Power("1") != "On" {
		t.Errorf("got %+v, machine 1 is %s", r, b.Power("1"))
	}
}

// Which of the agents are taken, and why the others aren't.
func TestEveryAgentOfThePackage(t *testing.T) {
	tier.Long(t) // runs more than eighty Python programs
	installed(t)
	paths, err := filepath.Glob("/usr/sbin/fence_*")
	if err != nil || len(paths) < 50 {
		need.Missing(t, "%d agents are installed; this is about the whole package", len(paths))
	}
	got := map[string]string{}
	for _, path := range paths {
		if _, err := Read(t.Context(), path); err != nil {
			got[filepath.Base(path)] = fmt.Sprint(err)
		}
	}
	want := map[string]string{
		"fence_brocade":    "/usr/sbin/fence_brocade disconnects a node from its storage or network without powering it off, so its VIPs may stay up",
		"fence_cisco_mds":  "/usr/sbin/fence_cisco_mds disconnects a node from its storage or network without powering it off, so its VIPs may stay up",
		"fence_ifmib":      "/usr/sbin/fence_ifmib disconnects a node from its storage or network without powering it off, so its VIPs may stay up",
		"fence_sanbox2":    "/usr/sbin/fence_sanbox2 disconnects a node from its storage or network without powering it off, so its VIPs may stay up",
		"fence_ovh":        "/usr/sbin/fence_ovh has no action status: a power-off can't be verified",
		"fence_rcd_serial": "/usr/sbin/fence_rcd_serial has no action off: a reboot can't be verified",
		"fence_zvmip":      "/usr/sbin/fence_zvmip can't confirm a power-off: missing_as_off is its default, and a machine that the device can't see would count as off",
	}
	for name, why := range notPower {
		if _, err := os.Stat("/usr/sbin/" + name); err == nil {
			want[name] = name + " can't confirm a power-off: " + why
		}
	}
	if diff := cmp.Diff(want, got); diff != "" {
		t.Errorf("refused (-want +got):\n%s", diff)
	}
	for _, path := range paths {
		if _, listed := worths[filepath.Base(path)]; listed == (want[filepath.Base(path)] != "") {
			t.Errorf("%s is neither refused nor in the table of what off is worth, or both", path)
		}
	}
}

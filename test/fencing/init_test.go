package fencing

import (
	"encoding/json"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/solevip/solevip/config"
	"github.com/solevip/solevip/test/kit/tier"
)

// TestInitWritesTheExamples runs each init command, and compares its devices with the manual's.
func TestInitWritesTheExamples(t *testing.T) {
	tier.Lab(t)
	bin := t.TempDir()
	if out, err := exec.Command("go", "build", "-o", bin, "../../cmd/solevip").CombinedOutput(); err != nil {
		t.Fatalf("%v\n%s", err, out)
	}
	for marker, section := range map[string]string{
		"netio":         shown(t, "A webhook", yamlBlock),
		"fence-plug":    shown(t, "A script", yamlBlock),
		"fence-proxmox": hypervisorSection(t, "proxmox", "101", "101", "102"),
		"fence-vsphere": hypervisorSection(t, "vsphere", "vsphere1", "db1", "db2"),
	} {
		dir := etc(t.TempDir())
		for _, name := range strings.Fields("pdu.headers plug.netrc proxmox.token proxmox-ca.crt vsphere.pass vsphere-ca.crt") {
			dir.write(name, "Any: text\n")
		}
		dir.write("fence-plug.sh", shown(t, "A script", shellBlock))
		line := shown(t, "Fencing", "```\n(solevip init [^`]*"+marker+"[^`]*)")
		cmd := exec.Command("sh", "-c", strings.ReplaceAll(line, "/usr/share/doc/solevip", `"$DOC"`))
		cmd.Dir, cmd.Env = string(dir), append(os.Environ(), "PATH="+bin+":"+os.Getenv("PATH"), "DOC="+must(filepath.Abs("../../packaging")))
		out, err := cmd.CombinedOutput()
		written := must(filepath.Glob(string(dir) + "/*/db1/solevip.yaml"))
		if err != nil || len(written) != 1 {
			t.Fatalf("%s: %v\n%s", marker, err, out)
		}
		got := must(config.Load(written[0], config.Options{}))
		for i, want := range must(config.Parse(marker, []byte(section+cluster), config.Options{})).Fencing {
			if hook := got.Fencing[i].Levels[0][0].Webhook; hook != nil && hook.HeadersFile != "" {
				hook.HeadersFile = "/etc/solevip/pdu.headers" // init names its copy after the member.
			}
			if a, b := must(json.Marshal(got.Fencing[i].Levels)), must(json.Marshal(want.Levels)); string(a) != string(b) {
				t.Errorf("init wrote\n%s\nand the manual shows\n%s", a, b)
			}
		}
	}
}

// hypervisorSection returns the manual's entry for db1 and db2, each with its own machine.
func hypervisorSection(t *testing.T, kind, machine, db1, db2 string) string {
	entry := hypervisorEntry(t, kind)
	return "fencing:\n  db1:" + strings.ReplaceAll(entry, machine, db1) + "  db2:" + strings.ReplaceAll(entry, machine, db2)
}

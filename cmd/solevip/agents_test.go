package main

import (
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/solevip/solevip/cmd/solevip/internal/wire"
	"github.com/solevip/solevip/cmd/solevip/internal/wire/fencing"
	"github.com/solevip/solevip/config"
	"github.com/solevip/solevip/test/kit/need"
	"github.com/solevip/solevip/test/kit/tier"
)

// clouds are the nodes of packaging/examples/fence-agents.yaml, each with the agent that its device needs.
var clouds = map[string]string{
	"aws1": "fence_aws", "azure1": "fence_azure_arm", "gcp1": "fence_gce", "openstack1": "fence_openstack",
	"vsphere1": "", "proxmox1": "", "libvirt1": "", "vsphere": "fence_vmware_rest", "proxmox": "fence_pve",
}

// guessers are two more nodes, with the agents for which check must recommend an example script.
const guessers = `
  vsphere: {levels: [[{agent: {name: fence_vmware_rest, options: {ip: vcenter.example.net, ssl: 1, username: fence, plug: a}, password_file: /etc/solevip/a.pass}}]]}
  proxmox: {levels: [[{agent: {name: fence_pve, options: {ip: 10.1.0.20, username: fence@pve, plug: 101, pve_node_auto: 1}, password_file: /etc/solevip/a.pass}}]]}
`

// TestExampleForEachCloud has check look at the examples, as a user who pasted them. No agent speaks to its cloud then.
func TestExampleForEachCloud(t *testing.T) {
	tier.Lab(t)
	example, err := os.ReadFile("../../packaging/examples/fence-agents.yaml")
	if err != nil {
		t.Fatal(err)
	}
	dir := t.TempDir()
	text := strings.ReplaceAll(string(example)+guessers, "/etc/solevip", dir)
	for _, path := range regexp.MustCompile(regexp.QuoteMeta(dir)+`/[a-z.-]+`).FindAllString(text, -1) {
		mode := os.FileMode(0o600)
		if strings.HasSuffix(path, ".sh") || strings.HasSuffix(path, ".py") {
			mode = 0o755
		}
		if err := os.WriteFile(path, []byte("#!/bin/sh"), mode); err != nil {
			t.Fatal(err)
		}
	}
	text += "cluster:\n  name: orders\n  insecure: true\n  nodes:\n    arb: {address: 10.0.0.99, role: arbiter}\n"
	n, agents := 0, fencing.NewAgents()
	for node, agent := range clouds {
		if _, err := os.Stat(filepath.Join("/usr/sbin", agent)); err != nil {
			need.Missing(t, "needs the package fence-agents")
		}
		for range attempts { // on a busy machine, loading a cloud's library may time out
			if agent == "" || agents.OffTime(t.Context())(config.Agent{Name: agent}) > 0 {
				break
			}
		}
		n++
		text += fmt.Sprintf("    %s: {address: 10.0.0.%d}\n", node, n)
	}
	text += "groups:\n  mysql: {instances: [{interface: eth0, vrid: 50, addresses: [10.0.0.100/24]}]}\n"
	o := wire.ConfigOptions(t.Context(), "", agents)
	o.Machine = config.Machine{}
	c, err := config.Parse("solevip.yaml", []byte(text), o)
	if err != nil {
		t.Fatal(err)
	}
	doubts := map[string]bool{}
	for _, w := range c.Warnings {
		if key := strings.Split(w.Key, "."); key[0] == "fencing" {
			doubts[key[1]] = strings.Contains(w.What, "suspended") || strings.Contains(w.What, "hibernated")
			if script := "examples/fence-" + key[1] + ".py"; !strings.Contains(w.Hint, script) {
				t.Errorf("%v does not name %s", w, script)
			}
		}
	}
	if diff := cmp.Diff(map[string]bool{"vsphere": true, "proxmox": true}, doubts); diff != "" {
		t.Errorf("doubtful nodes (-want +got):\n%s\n%v", diff, c.Warnings)
	}
	times := map[string]time.Duration{}
	for _, f := range fenceTimes(c) {
		for _, a := range f.Agents {
			times[a.Name] = time.Duration(a.OffMS) * time.Millisecond
		}
	}
	want := map[string]time.Duration{
		"fence_aws": 71 * time.Second, "fence_azure_arm": 161 * time.Second, "fence_gce": 71 * time.Second,
		"fence_openstack": 71 * time.Second, "fence_vmware_rest": 32 * time.Second, "fence_pve": 31 * time.Second,
	}
	if diff := cmp.Diff(want, times); diff != "" {
		t.Errorf("times to switch off (-want +got):\n%s", diff)
	}
}

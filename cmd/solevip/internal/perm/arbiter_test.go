package perm

import (
	"fmt"
	"os"
	"os/exec"
	"strings"
	"testing"

	"github.com/solevip/solevip/config"
	"github.com/solevip/solevip/test/kit/need"
)

var arbiter = Arbiter{uid: 4321, gid: 4322}

// inFolder runs shell commands in a new working directory, with a mask that leaves files to root.
func inFolder(t *testing.T, commands string) string {
	need.OtherUsers(t)
	dir := t.TempDir()
	t.Chdir(dir)
	if out, err := exec.Command("sh", "-ec", "umask 077\n"+commands).CombinedOutput(); err != nil {
		t.Fatalf("%v: %s", err, out)
	}
	return dir
}

// expectRights compares files with "UID:GID MODE".
func expectRights(t *testing.T, want map[string]string) {
	t.Helper()
	for name, rights := range want {
		info, err := os.Stat(name)
		if err != nil {
			t.Fatal(err)
		}
		uid, gid := owners(info)
		if got := fmt.Sprintf("%d:%d %o", uid, gid, info.Mode().Perm()); got != rights {
			t.Errorf("%s has %s, want %s", name, got, rights)
		}
	}
}

const threeNodes = `cluster:
  name: orders
  tls: {ca: DIR/etc/ca.crt, cert: "DIR/etc/{node}.crt", key: "DIR/etc/keys/{node}.key"}
  nodes: {db1: {address: 10.0.0.5}, db2: {address: 10.0.0.6}, arb: {address: 10.0.0.7, role: arbiter}}
groups:
  orders:
    protection: lease
    instances: [{interface: eth0, vrid: 50, addresses: [10.0.0.100/24]}]
notify:
  - script: DIR/etc/notify
  - webhook: {url: "https://example.net", headers_file: DIR/etc/headers, ca_file: DIR/etc/link}
`

func TestTheArbiterGetsOnlyTheFilesThatItUses(t *testing.T) {
	untouched := map[string]string{
		".": "0:0 700", "outside": "0:0 600", "etc/ca.key": "0:0 600", "etc/keys/db1.key": "0:0 600",
		"etc/ca.crt": "0:0 644", "etc/headers": "0:77 640",
		"etc": "0:4322 750", "etc/solevip.yaml": "0:4322 640",
	}
	nothing := map[string]string{"etc/arb.crt": "0:0 660", "etc/keys": "0:0 700", "etc/keys/arb.key": "0:0 600", "etc/notify": "0:0 700"}
	for _, row := range []struct {
		name, node, more string
		role             config.Role
		want             map[string]string
	}{
		{"an arbiter", "arb", "", config.Arbiter, map[string]string{"etc/arb.crt": "0:4322 640", "etc/keys": "0:4322 750", "etc/keys/arb.key": "0:4322 640", "etc/notify": "0:4322 750"}},
		{"a member", "db1", "", config.Member, nothing},
		{"a file with a mistake", "arb", "mistake: yes\n", "", nothing},
	} {
		t.Run(row.name, func(t *testing.T) {
			dir := inFolder(t, `chmod 700 .; mkdir -p etc/keys; touch outside; cd etc
				touch ca.crt ca.key arb.crt keys/arb.key keys/db1.key notify headers; ln -s ../outside link
				chmod 644 ca.crt; chmod 660 arb.crt; chmod 700 notify; chmod 640 headers; chgrp 77 headers`)
			file := dir + "/etc/solevip.yaml"
			if err := os.WriteFile(file, []byte(strings.ReplaceAll(threeNodes, "DIR", dir)+row.more), 0o600); err != nil {
				t.Fatal(err)
			}
			if role, err := arbiter.ShareFiles(dir+"/etc", file, row.node); role != row.role || err != nil {
				t.Fatalf("role %q, %v; want %q", role, err, row.role)
			}
			expectRights(t, untouched)
			expectRights(t, row.want)
		})
	}
}

func TestGivingADirectoryFollowsNoLinkInIt(t *testing.T) {
	dir := inFolder(t, "mkdir -p disk/raft outside; touch disk/raft/log outside/file; ln -s disk state; ln -s ../outside ../outside/file disk")
	if err := arbiter.Give(dir + "/state"); err != nil {
		t.Fatal(err)
	}
	expectRights(t, map[string]string{"disk": "4321:4322 755", "disk/raft/log": "4321:4322 600", "outside": "0:0 700", "outside/file": "0:0 600"})
}

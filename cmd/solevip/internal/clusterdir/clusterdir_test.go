package clusterdir

import (
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
)

const text = `cluster:
  name: orders
  insecure: true
  nodes: {db1: {address: 10.0.0.5}, db2: {address: 10.0.0.6}, arb: {address: 10.0.0.7, role: arbiter}}
groups:
  orders: {protection: lease, instances: [{interface: eth0, vrid: 100, addresses: [10.0.0.100/24]}]}
`

// withCopies makes a directory that has the configuration only in the nodes' folders, and edits it.
func withCopies(t *testing.T, edit string) string {
	dir := t.TempDir()
	c := exec.Command("sh", "-ec",
		"mkdir ca db1 db2 arb; tee db1/solevip.yaml db2/solevip.yaml >arb/solevip.yaml\n"+edit)
	c.Dir, c.Stdin = dir, strings.NewReader(text)
	if out, err := c.CombinedOutput(); err != nil {
		t.Fatalf("%v: %s", err, out)
	}
	return dir
}

func TestEqualCopiesBecomeLinks(t *testing.T) {
	for name, row := range map[string]struct {
		edit    string
		created bool
	}{
		"plain":              {"", true},
		"CRLF in one":        {`sed -i 's/$/\r/' db2/solevip.yaml`, true},
		"a removed node":     {"mkdir a0; sed s/db2/a0/ db1/solevip.yaml >a0/solevip.yaml", true},
		"one file, no links": {"mv db1/solevip.yaml .; rm */solevip.yaml", false},
	} {
		dir := withCopies(t, row.edit)
		d, err := Read(dir)
		if err != nil {
			t.Fatal(name, err)
		}
		if created, err := d.Link(); err != nil || created != row.created {
			t.Errorf("%s: created is %v, and the error is %v", name, created, err)
		}
		if err := os.WriteFile(filepath.Join(dir, ConfigName), []byte(text+"# new\n"), 0o600); err != nil {
			t.Fatal(err)
		}
		for _, node := range []string{"db1", "db2", "arb"} {
			if got, err := os.ReadFile(filepath.Join(dir, node, ConfigName)); string(got) != text+"# new\n" {
				t.Errorf("%s: %s has %q: %v", name, node, got, err)
			}
		}
	}
}

func TestDifferingCopiesAreNeverLost(t *testing.T) {
	for edit, accepted := range map[string]bool{
		"echo '# own' >>db2/solevip.yaml":                        true,
		"sed -i 's/vrid: 100/vrid: 101/' db2/solevip.yaml":       false,
		"cp db1/solevip.yaml .; echo '# own' >>db2/solevip.yaml": false,
	} {
		d, err := Read(withCopies(t, edit))
		if (err == nil) != accepted {
			t.Errorf("%s: the error is %v", edit, err)
		}
		if err != nil {
			continue
		}
		created, err := d.Link()
		files, _ := d.Files("db2")
		if created || err != nil || string(files[ConfigName].Content) != text+"# own\n" {
			t.Errorf("%s: created is %v, the error is %v, and db2 gets %q",
				edit, created, err, files[ConfigName].Content)
		}
	}
}

func TestANodeGetsItsFilesButNoAuthoritysKey(t *testing.T) {
	const key = `printf -- '-----BEGIN PRIVATE KEY-----\nAAAA\n-----END PRIVATE KEY-----\n' >ca/ca.key; `
	for edit, want := range map[string][]string{
		"mkdir db1/hooks db1/.git; touch db1/hooks/a db1/.git/b db1/.swp db1/c~": {"hooks/a", ConfigName},
		"sed s/AAAA/BBBB/ ca/ca.key >db1/db1.key":                                {"db1.key", ConfigName},
		"mv ca/ca.key db1/":                           nil,
		"ln -s ../ca/ca.key db1/db1.key":              nil,
		`sed 's/$/\r/' ca/ca.key >db1/everything.pem`: nil,
		"mkfifo db1/pipe":                             nil,
	} {
		d, err := Read(withCopies(t, key+edit))
		if err != nil {
			t.Fatal(err)
		}
		files, err := d.Files("db1")
		got := slices.Sorted(maps.Keys(files))
		if (err != nil) != (want == nil) || err == nil && !slices.Equal(got, want) {
			t.Errorf("%s: got %v and %v, want %v", edit, got, err, want)
		}
	}
}

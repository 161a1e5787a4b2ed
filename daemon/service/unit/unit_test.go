package unit

import (
	"os"
	"slices"
	"strings"
	"testing"
	"testing/fstest"

	"github.com/solevip/solevip/internal/host/systemctl"
	"github.com/solevip/solevip/internal/service"
	"github.com/solevip/solevip/test/kit/tier"
)

func TestNames(t *testing.T) {
	for _, name := range []string{"nfs-server.service", "php8.2-fpm.service", `a@b\x2dc.service`, "a.timer", "a.socket", "a.path"} {
		if err := CheckName(name); err != nil {
			t.Errorf("%s: %v", name, err)
		}
	}
	for _, name := range []string{"", "a*.service", "../a.service", "a\n.service", "a%i.service", "a@.service", "a.target", "a.mount",
		"a.slice", "solevip.service", strings.Repeat("a", 250) + ".service"} {
		if CheckName(name) == nil {
			t.Errorf("%q is accepted", name)
		}
	}
}

func TestProcessesInEachLayoutOfCgroups(t *testing.T) {
	const dir = "system.slice/system-a.slice/a@1.service/"
	forgotten := []status{{systemctl.Properties{"Id": "a@1.service", "Slice": "system-a.slice"}}}
	for name, c := range map[string]struct {
		files map[string]string
		want  []int
		fails bool
	}{
		"version 2, with a child":  {files: map[string]string{"cgroup.procs": "1\n", dir + "cgroup.procs": "7\n", dir + "b/cgroup.procs": "8\n"}, want: []int{7, 8}},
		"version 1":                {files: map[string]string{"systemd/cgroup.procs": "1\n", "systemd/" + dir + "cgroup.procs": "7\n"}, want: []int{7}},
		"a process in its exit":    {files: map[string]string{"cgroup.procs": "1\n", dir + "cgroup.events": "populated 1\n"}, want: []int{0}},
		"a cgroup that is gone":    {files: map[string]string{"cgroup.procs": "1\n"}},
		"no hierarchy is no proof": {fails: true},
	} {
		mount, tree := t.TempDir(), fstest.MapFS{}
		for path, text := range c.files {
			tree[path] = &fstest.MapFile{Data: []byte(text)}
		}
		if err := os.CopyFS(mount, tree); err != nil {
			t.Fatal(err)
		}
		if got, err := processes(mount, forgotten); !slices.Equal(got, c.want) || (err != nil) != c.fails {
			t.Errorf("%s: got %v, %v", name, got, err)
		}
	}
}

func TestWithoutSystemd(t *testing.T) {
	if systemctl.Booted() {
		tier.Skip(t, tier.Inapplicable, "systemd runs here")
	}
	m := NewManager(Options{RunDir: t.TempDir(), Units: []string{"a.service"}})
	it, ctx := m.Item(service.Env{}, service.Spec{Name: "a.service"}), t.Context()
	if m.Sync(ctx) != nil || it.Start(ctx) == nil || it.Stop(ctx) != nil || it.Inspect(ctx, service.Stopped).State != service.Invalid {
		t.Error("want an invalid item, of which only the start fails")
	}
	if found := Check(ctx, "a.service"); len(found) != 1 || !found[0].Missing {
		t.Errorf("got %+v", found)
	}
}

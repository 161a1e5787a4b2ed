package agent

import (
	"context"
	"fmt"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/solevip/solevip/internal/service"
	"github.com/solevip/solevip/test/kit/tier"
)

func lines(findings []service.Finding) (text string) {
	for _, f := range findings {
		text += fmt.Sprintf("%s %s: %v\n", map[bool]string{true: "error", false: "warning"}[f.Refuses], f.Key, unusable(f))
	}
	return text
}

func TestCheck(t *testing.T) {
	tier.Lab(t)
	useRealAgents(t)
	write(t, pathOf("own"), "#!/bin/sh\n# crm_mon\necho '"+sample+"'")
	write(t, pathOf("crashes"), "#!/bin/sh\necho No module named boto >&2; exit 1")
	write(t, pathOf("windows"), "#!/bin/sh\r\n")
	for _, row := range []struct {
		agent   string
		options options
		want    string // a part of the only finding
	}{
		{"Dummy", options{"fake": "x", "trace_ra": "1"}, ""},
		{"dummy", nil, "is not installed; did you mean Dummy?"},
		{"nothing-like-it", nil, "install the package resource-agents"},
		{"../heartbeat/Dummy", nil, "is not the name of an agent"},
		{"crashes", nil, "can't be read: No module named boto"},
		{"windows", nil, "line endings"},
		{"redis", nil, "error name: redis is a promotable agent"},
		{"pgsql", nil, "database section"},
		{"IPaddr2", nil, "error name: IPaddr2 manages an address"},
		{"ethmonitor", options{"interface": "lo"}, "warning name: ethmonitor may call Pacemaker's attrd_updater"},
		{"anything", nil, "error options.binfile: anything needs the option binfile"},
		{"anything", options{"BinFile": "x"}, `error options.BinFile: anything has no option "BinFile"; did you mean binfile?`},
		{"Dummy", options{"colour": "x"}, "the agent's options are fake, state"},
		{"Dummy", options{"CRM_meta_timeout": "1"}, "is not an option"},
		{"nginx", options{"client": "curl"}, "warning options.client: nginx does not document"},
		{"nginx", options{"port": "http"}, "warning options.port"},
		{"Filesystem", options{"device": "/dev/x", "directory": "/x", "fstype": "xfs", "force_unmount": "safe"}, "use a mount item"},
		{"Filesystem", options{"device": "/var/x", "directory": "/x", "fstype": "none", "options": "bind"}, "force_unmount: safe"},
		{"Filesystem", options{"directory": "//"}, "error options.directory: the node itself needs"},
		{"Filesystem", options{"device": "nas:/x", "directory": "/x", "fstype": "nfs"}, ""},
		{"Filesystem", options{"device": "nas:/x", "directory": "/x", "fstype": "nfs", "force_unmount": "no"}, "warning options.force_unmount"},
		{"exportfs", options{"directory": "/x", "fsid": "1", "clientspec": "web1"}, "warning options.clientspec"},
		{"own", options{"force": "safe"}, ""},
		{"own", options{"mode": "Fast"}, "error options.mode: own does not expect this value of mode; write one of fast, slow"},
		{"own", options{"count": "many"}, "error options.count"},
		{"own", options{"force": "Yes"}, "error options.force"},
		{"own", options{"passwd": "x"}, "warning options.passwd: the option passwd is deprecated; use password"},
	} {
		found := Check(t.Context(), specOf(row.agent, row.options))
		if len(found) != min(len(row.want), 1) || !strings.Contains(lines(found), row.want) {
			t.Errorf("%s %v: want %q, got:\n%s", row.agent, row.options, row.want, lines(found))
		}
	}

	hurried := specOf("Dummy", nil)
	hurried.Timing.Stop = time.Second
	if got := lines(Check(t.Context(), hurried)); !strings.HasPrefix(got, "warning : stop_timeout is 1s, but Dummy may need 20s") {
		t.Errorf("a short time-out: %s", got)
	}
	late, cancel := context.WithTimeout(t.Context(), 0)
	defer cancel()
	if got := lines(Check(late, hurried)); !strings.HasPrefix(got, "warning name: the options were not checked") {
		t.Errorf("a check that times out: %s", got)
	}
}

func TestEveryAgentAcceptsItsOwnDefaults(t *testing.T) {
	tier.Lab(t)
	useRealAgents(t)
	paths, _ := filepath.Glob(pathOf("[^.]*"))
	read := 0
	for _, path := range paths {
		spec := specOf(filepath.Base(path), options{})
		d, err := Describe(t.Context(), spec.Agent)
		if lack, is := err.(unusable); is && lack.Missing { // the package is unpacked without all that it needs
			t.Log(err)
			continue
		}
		must(t, err)
		read++
		if min(d.Start, d.Stop, d.Monitor) < time.Second {
			t.Errorf("%s: time-outs %v, %v, %v", path, d.Start, d.Stop, d.Monitor)
		}
		for name, p := range d.parameters {
			spec.Agent.Options[name] = p.Content.Default
			if found := p.checkValue(spec.Agent); found != nil {
				t.Error(lines(found))
			}
		}
	}
	if read < 100 {
		t.Errorf("only %d of %d agents were read", read, len(paths))
	}
}

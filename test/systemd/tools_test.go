package systemd

import (
	"regexp"
	"strings"
	"testing"

	"github.com/solevip/solevip/test/kit/manual"
	"github.com/solevip/solevip/test/kit/need"
	"github.com/solevip/solevip/test/kit/nspawn"
)

// tool makes the nodes match the directory that init wrote.
type tool int

const (
	byApply tool = iota
	byPlaybook
)

// newSiteFor gives the administrator's machine Ansible only if the tool needs it.
func (l layout) newSiteFor(t *testing.T, e engine, with tool) *site {
	var extras []nspawn.Database
	if with == byPlaybook {
		need.Available(t, nspawn.Available(nspawn.Ansible))
		extras = append(extras, nspawn.Ansible)
	}
	s := l.newSite(t, e, extras...)
	s.tool = with
	return s
}

// choose returns the text for the site's tool.
func (s *site) choose(forApply, forPlaybook string) string {
	if s.tool == byPlaybook {
		return forPlaybook
	}
	return forApply
}

// changeCommand is the manual's command after an edit.
func (s *site) changeCommand() string {
	_, command, _ := strings.Cut(s.runbook("Changing the configuration", 1)[0], "\n") // after the dry run
	return command
}

func (s *site) upgradeCommand() string { return s.runbook("Upgrading", 1)[0] }

func (s *site) applyDirectory() {
	s.t.Helper()
	s.show(s.changeCommand())
}

func (s *site) playbookCommand(inventory []string) string {
	command := manual.Blocks(s.t, "docs/install.md", "Ansible", "sh", 1)[0]
	return strings.Replace(command, "db1,db2,arb", strings.Join(inventory, ","), 1)
}

var applyCall = regexp.MustCompile(`^solevip apply (\w+) --user root( --package solevip_\*\.deb)?`)

// withTool returns a command of apply as it is, or the playbook's command that does the same.
func (s *site) withTool(command string, inventory []string) string {
	s.t.Helper()
	call := applyCall.FindStringSubmatch(command)
	if call == nil {
		s.t.Fatalf("this is no command of apply: %s", command)
	}
	variables := strings.NewReplacer("--force", "-e solevip_force=true", "--remove ", "-e solevip_remove=")
	playbook := strings.Replace(s.playbookCommand(inventory), "=orders", "="+call[1], 1)
	return s.choose(command, playbook+variables.Replace(command[len(call[0]):]))
}

// deploy runs a command of apply, or the playbook without variables.
func (s *site) deploy(command string) {
	s.t.Helper()
	if s.tool == byPlaybook {
		s.playbook("")
	} else {
		s.expectSuccessWith(command, "")
	}
}

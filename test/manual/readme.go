package manual

import (
	"regexp"
	"runtime"
	"strings"
	"testing"
)

// Steps are the README's blocks of commands, from the downloaded package to a first switchover.
type Steps struct{ Init, Install, Pair, Try string }

// README returns the steps for this machine's processor. The changes are pairs of an old and a new
// text. Each old text must be there, so that a change can't go stale unnoticed.
func README(t *testing.T, changes ...string) Steps {
	t.Helper()
	return stepsOf(t, "README.md", "Protect a database", changes)
}

func stepsOf(t *testing.T, name, heading string, changes []string) Steps {
	t.Helper()
	blocks := Blocks(t, name, heading, "sh", 4)
	for i := 0; i < len(changes); i += 2 {
		if !strings.Contains(strings.Join(blocks, "\n"), changes[i]) {
			t.Fatalf("the steps in %s don't have %q", name, changes[i])
		}
	}
	change := strings.NewReplacer(append(changes, "amd64", runtime.GOARCH)...).Replace
	return Steps{Init: change(blocks[0]), Install: change(blocks[1]), Pair: change(blocks[2]), Try: change(blocks[3])}
}

// ThreeMembers is like [README], for a cluster of three members without an arbiter.
func ThreeMembers(t *testing.T, changes ...string) Steps {
	t.Helper()
	download, _, _ := strings.Cut(README(t).Init, "/usr/sbin/solevip init")
	steps := stepsOf(t, "docs/install.md", "Three database servers", changes)
	steps.Init = download + steps.Init
	return steps
}

// WithoutPowerDevice is like [ThreeMembers], with a lease and a node port for a kind of database.
func WithoutPowerDevice(t *testing.T, kind string) Steps {
	t.Helper()
	steps := ThreeMembers(t)
	download, _, _ := strings.Cut(steps.Init, "/usr/sbin/solevip init")
	command := Blocks(t, "docs/install.md", "Three virtual machines without a power device", "sh", 1)[0]
	steps.Init = download + strings.Replace(command, "postgresql", kind, 1)
	return steps.UnderLease()
}

// UnderLease replaces the BMCs by a lease, and leaves out their tests.
func (s Steps) UnderLease() Steps {
	s.Init = regexp.MustCompile(`--ipmi \S+ --ipmi-user \S+`).ReplaceAllString(s.Init, "--protection lease")
	s.Try = regexp.MustCompile(`.* fence test .*\n`).ReplaceAllString(s.Try, "")
	return s
}

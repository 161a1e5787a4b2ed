package manual

import (
	"regexp"
	"runtime"
	"strings"
	"testing"
)

// Steps are the README's blocks of commands, from the downloaded package to a first switchover.
type Steps struct{ Init, Install, Pair, Try string }

// WebhookPair returns the README's first example as it is printed, for this machine's processor.
func WebhookPair(t *testing.T) Steps {
	t.Helper()
	return example(t, "A MySQL pair, fenced by a webhook")
}

// WithoutPowerDevice returns the README's second example, for a kind of database.
func WithoutPowerDevice(t *testing.T, kind string) Steps {
	t.Helper()
	return example(t, "Three PostgreSQL members, without a fence device").with(t, "--database postgresql", "--database "+kind)
}

// README returns the first example with two variations that the README offers: IPMI and MariaDB.
// The changes are pairs of an old and a new text.
func README(t *testing.T, changes ...string) Steps {
	t.Helper()
	steps := WebhookPair(t)
	lines := strings.Split(steps.Init, "\n")
	lastTwo := strings.Join(lines[len(lines)-2:], "\n")
	return steps.with(t, lastTwo, Quoted(t, "--ipmi "), "--database mysql", "--database mariadb").with(t, changes...)
}

// ThreeMembers is like [README], for three members with BMCs, as docs/install.md sets them up.
func ThreeMembers(t *testing.T, changes ...string) Steps {
	t.Helper()
	steps := WithoutPowerDevice(t, "mariadb")
	blocks := Blocks(t, "docs/install.md", "Three database servers", "sh", 2)
	steps.Init, steps.Try = installOnWorkstation(t)+blocks[0], blocks[1]
	return steps.with(t, changes...)
}

// Quoted returns the README's only text in backquotes that begins with a prefix.
func Quoted(t *testing.T, prefix string) string {
	t.Helper()
	found := regexp.MustCompile("`("+regexp.QuoteMeta(prefix)+"[^`]*)`").FindAllStringSubmatch(Text(t, "README.md"), -1)
	if len(found) != 1 {
		t.Fatalf("README.md quotes %d texts that begin with %q, want 1", len(found), prefix)
	}
	return found[0][1]
}

var forProcessor = strings.NewReplacer("amd64", runtime.GOARCH).Replace

func example(t *testing.T, heading string) Steps {
	t.Helper()
	blocks := Blocks(t, "README.md", heading, "sh", 4)
	return Steps{Init: installOnWorkstation(t) + blocks[0], Install: forProcessor(blocks[1]), Pair: blocks[2], Try: blocks[3]}
}

func installOnWorkstation(t *testing.T) string {
	t.Helper()
	return forProcessor(Blocks(t, "README.md", "Protect a database", "sh", 1)[0]) + "\n"
}

// with replaces texts. Each old text must be there, so that a change can't go stale unnoticed.
func (s Steps) with(t *testing.T, changes ...string) Steps {
	t.Helper()
	for i := 0; i < len(changes); i += 2 {
		if !strings.Contains(s.Init+s.Install+s.Pair+s.Try, changes[i]) {
			t.Fatalf("the manual's steps don't have %q", changes[i])
		}
	}
	change := strings.NewReplacer(changes...).Replace
	return Steps{Init: change(s.Init), Install: change(s.Install), Pair: change(s.Pair), Try: change(s.Try)}
}

// UnderLease replaces the BMCs by a lease, and leaves out their tests.
func (s Steps) UnderLease() Steps {
	s.Init = regexp.MustCompile(`--ipmi \S+ --ipmi-user \S+`).ReplaceAllString(s.Init, "--protection lease")
	s.Try = regexp.MustCompile(`.* fence test .*\n`).ReplaceAllString(s.Try, "")
	return s
}

package manual

import (
	"regexp"
	"strings"
	"testing"
)

// Examples is the page that sets up database clusters.
const Examples = "docs/database-examples.md"

// Steps are the blocks of commands that set a cluster up. Init begins in a clone in which
// "make packages" has run, and ends in the home directory, where the others begin.
type Steps struct{ Init, Install, Pair, Try string }

// README returns the README's example. Pair adds the database, and so comes after Try.
// The changes are pairs of an old and a new text.
func README(t *testing.T, changes ...string) Steps {
	t.Helper()
	blocks := Blocks(t, "README.md", "Protect a VIP", "sh", 3)
	return Steps{
		Init:    afterBuild(t, "README.md", "Install") + blocks[0],
		Install: blocks[1],
		Try:     blocks[2],
		Pair:    Blocks(t, "README.md", "Add a database", "sh", 1)[0],
	}.with(t, changes...)
}

// HealthCheck returns the README's commands that add a check of port 80.
func HealthCheck(t *testing.T) string {
	t.Helper()
	return Blocks(t, "README.md", "Add a health check", "sh", 1)[0]
}

// Switchover returns the README's command that moves the VIP.
func Switchover(t *testing.T) string {
	t.Helper()
	return Quoted(t, "README.md", "ssh root@db1 solevip switchover")
}

// WebhookPair returns the first of the [Examples] as it is printed.
func WebhookPair(t *testing.T) Steps {
	t.Helper()
	return example(t, "A MySQL pair, fenced by a webhook")
}

// WithoutPowerDevice returns the second of the [Examples], for a kind of database.
func WithoutPowerDevice(t *testing.T, kind string) Steps {
	t.Helper()
	return example(t, "Three PostgreSQL members, without a fence device").with(t, "--database postgresql", "--database "+kind)
}

// FencedPair returns [WebhookPair] with two variations that its page offers: IPMI and MariaDB.
// The changes are pairs of an old and a new text.
func FencedPair(t *testing.T, changes ...string) Steps {
	t.Helper()
	steps := WebhookPair(t)
	lines := strings.Split(steps.Init, "\n")
	lastTwo := strings.Join(lines[len(lines)-2:], "\n")
	return steps.with(t, lastTwo, Quoted(t, Examples, "--ipmi "), "--database mysql", "--database mariadb").with(t, changes...)
}

// ThreeMembers is like [FencedPair], for three members with BMCs.
func ThreeMembers(t *testing.T, changes ...string) Steps {
	t.Helper()
	steps := WithoutPowerDevice(t, "mariadb")
	blocks := Blocks(t, Examples, "Three database servers", "sh", 2)
	steps.Init, steps.Try = afterBuild(t, Examples, "Before you begin")+blocks[0], blocks[1]
	return steps.with(t, changes...)
}

// Quoted returns a document's only text in backquotes that begins with a prefix.
func Quoted(t *testing.T, name, prefix string) string {
	t.Helper()
	found := regexp.MustCompile("`("+regexp.QuoteMeta(prefix)+"[^`]*)`").FindAllStringSubmatch(Text(t, name), -1)
	if len(found) != 1 {
		t.Fatalf("%s quotes %d texts that begin with %q, want 1", name, len(found), prefix)
	}
	return found[0][1]
}

func example(t *testing.T, heading string) Steps {
	t.Helper()
	blocks := Blocks(t, Examples, heading, "sh", 4)
	return Steps{Init: afterBuild(t, Examples, "Before you begin") + blocks[0], Install: blocks[1], Pair: blocks[2], Try: blocks[3]}
}

// afterBuild returns the commands that follow "make packages". The labs' machines have no Go, so
// the host builds the package.
func afterBuild(t *testing.T, name, heading string) string {
	t.Helper()
	_, rest, builds := strings.Cut(Blocks(t, name, heading, "sh", 1)[0], "make packages")
	if !builds {
		t.Fatalf("%s, %q builds no package", name, heading)
	}
	_, rest, _ = strings.Cut(rest, "\n")
	return rest + "\n"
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

// UnderLease replaces the BMCs by a lease.
func (s Steps) UnderLease() Steps { return s.FencedBy("--protection lease") }

// ByHand replaces apply by the steps of docs/install.md that do without. The node arb is the arbiter.
func (s Steps) ByHand(t *testing.T, nodes ...string) Steps {
	t.Helper()
	const page = "docs/install.md"
	copyFiles, start := Quoted(t, page, "scp orders/db1/"), Quoted(t, page, "systemctl enable --now solevip-arbiter")
	var starts string
	s.Install = ""
	for _, node := range nodes {
		s.Install += strings.ReplaceAll(`scp solevip_*.deb root@db1:/tmp/solevip.deb
			ssh root@db1 apt-get install -y /tmp/solevip.deb
			`+copyFiles+"\n", "db1", node)
		if node == "arb" {
			starts = "ssh root@arb " + start + "\n" + starts
		} else {
			starts += "ssh root@" + node + " " + strings.TrimSuffix(start, "-arbiter") + "\n"
		}
	}
	s.Install += starts
	return s
}

// FencedBy replaces the line with the BMCs by other flags.
func (s Steps) FencedBy(flags string) Steps {
	s.Init = regexp.MustCompile(`--ipmi \S+ --ipmi-user \S+( +#.*)?`).ReplaceAllLiteralString(s.Init, flags)
	return s
}

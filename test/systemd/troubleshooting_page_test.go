package systemd

import (
	"fmt"
	"regexp"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/solevip/solevip/test/kit/golden"
	"github.com/solevip/solevip/test/kit/manual"
)

const (
	clusterPage  = "docs/troubleshooting.md"
	databasePage = "docs/database-operation.md"
	pageWidth    = 120
	// steadyFor is how long an output must stay the same before -rewrite takes it.
	steadyFor = 4 * time.Second
)

var (
	pageLock  sync.Mutex // the clusters rewrite one page
	codeBlock = regexp.MustCompile("(?ms)^( *)```(sh|console)\n(.*?)\n *```")
	// figure is a WAL position, or a number, time or size with its unit. The 1 of db1 is none.
	figure    = regexp.MustCompile(`\b[0-9A-F]+/[0-9A-F]+\b|<?\b\d[\w.:+-]*( (ms|s|min|[kKMG]i?B)\b)?`)
	finding   = regexp.MustCompile(`(?m)^\S.*(\n .*)*`)
	dbProblem = regexp.MustCompile(`\n  ! .*(\n    .*)*`)

	comparisonLine = regexp.MustCompile(`\n  data on .*`)
)

// block is a code block of the page: commands (sh), or a prompt and its output (console).
type block struct {
	indent, language, text string
	from, to               int // where the text is in the page
}

func blocksUnder(page, heading string) (blocks []block) {
	_, rest, _ := strings.Cut(page, "\n### "+heading+"\n")
	section, _, _ := strings.Cut(rest, "\n##")
	at := len(page) - len(rest)
	for _, m := range codeBlock.FindAllStringSubmatchIndex(section, -1) {
		blocks = append(blocks, block{section[m[2]:m[3]], section[m[4]:m[5]], strings.TrimSpace(section[m[6]:m[7]]), at + m[6], at + m[7]})
	}
	return blocks
}

// reader follows one runbook, block by block.
type reader struct {
	*site
	page    string
	heading string
	blocks  []block
	done    int
	cured   []func() error // each fails while a symptom that was seen remains
}

func (s *site) open(t *testing.T, page, heading string) *reader {
	pageLock.Lock()
	defer pageLock.Unlock()
	s.t = t
	return &reader{site: s, page: page, heading: heading, blocks: blocksUnder(manual.Text(t, page), heading)}
}

func (r *reader) next(language string) string {
	r.t.Helper()
	if r.done++; r.done > len(r.blocks) || r.blocks[r.done-1].language != language {
		r.t.Fatalf("block %d of the runbook is missing, or is not %s", r.done, language)
	}
	return r.blocks[r.done-1].text
}

// step types the next block on each of the machines.
func (r *reader) step(machines ...string) {
	r.t.Helper()
	commands := r.next("sh")
	for _, machine := range machines {
		r.confirm(machine, commands)
	}
}

// symptom is like [reader.see], for codes that must be gone at the end of the runbook.
func (r *reader) symptom(codes ...string) {
	r.t.Helper()
	ask := r.see(codes...)
	r.cured = append(r.cured, func() error {
		if out := ask(); containsAny(out, codes) {
			return fmt.Errorf("the problem remains:\n%s", out)
		}
		return nil
	})
}

// see repeats the command of the next block until it prints the texts, and what the page shows.
func (r *reader) see(texts ...string) (ask func() string) {
	r.t.Helper()
	prompt, shown, _ := strings.Cut(r.next("console"), "\n")
	machine, command, _ := strings.Cut(prompt, "# ")
	ask = func() string {
		out, _ := r.try(machine, command) // a problem sets the exit code
		return out
	}
	changed := time.Now()
	r.await("the output of "+prompt, func() error {
		out := ask()
		got := excerpt(command, out, texts)
		same := withoutFigures(got) == withoutFigures(shown)
		if !same && golden.Rewriting() {
			shown, changed = got, time.Now()
		}
		lacks := slices.ContainsFunc(texts, func(text string) bool { return !strings.Contains(got, text) })
		if !same || lacks || golden.Rewriting() && (time.Since(changed) < steadyFor || strings.Contains(got, "[database-settling]")) {
			return fmt.Errorf("want %q, and the page's text (-rewrite refreshes it):\n%s\n\ngot:\n%s", texts, shown, out)
		}
		shown = got
		return nil
	})
	if golden.Rewriting() {
		r.rewrite(prompt + "\n" + shown)
	}
	return ask
}

func (r *reader) rewrite(text string) {
	pageLock.Lock()
	defer pageLock.Unlock()
	page := manual.Text(r.t, r.page)
	b := blocksUnder(page, r.heading)[r.done-1]
	golden.Compare(r.t, "../../"+r.page, page[:b.from]+wrapped(text, b.indent)+page[b.to:])
}

// excerpt leaves out the tables of status, and the findings that have none of the texts.
func excerpt(command, out string, texts []string) string {
	switch command {
	case "solevip status":
		out, _, _ = strings.Cut(out, "\n\n")
	case "solevip db status":
		out = comparisonLine.ReplaceAllString(out, "") // it depends on whether a background pass has ended
		for _, p := range dbProblem.FindAllString(out, -1) {
			if !containsAny(p, texts) {
				out = strings.Replace(out, p, "", 1)
			}
		}
	case "solevip doctor":
		out = strings.Join(slices.DeleteFunc(finding.FindAllString(out, -1), func(f string) bool { return !containsAny(f, texts) }), "\n")
	}
	return out
}

func containsAny(out string, texts []string) bool {
	return slices.ContainsFunc(texts, func(text string) bool { return strings.Contains(out, text) })
}

func withoutFigures(text string) string {
	return figure.ReplaceAllString(strings.Join(strings.Fields(text), " "), "N")
}

// wrapped breaks long lines at spaces, and indents all lines.
func wrapped(text, indent string) string {
	var lines []string
	for line := range strings.SplitSeq(text, "\n") {
		line = indent + line
		hanging := strings.Repeat(" ", len(line)-len(strings.TrimLeft(line, " "))+4)
		for len(line) > pageWidth {
			cut := strings.LastIndex(line[:pageWidth], " ")
			if cut <= len(hanging) {
				break
			}
			lines, line = append(lines, strings.TrimRight(line[:cut], " ")), hanging+line[cut+1:]
		}
		lines = append(lines, strings.TrimRight(line, " "))
	}
	return strings.Join(lines, "\n")
}

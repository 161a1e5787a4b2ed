package apply

import (
	"fmt"
	"io"
	"regexp"
	"slices"
	"strings"

	"github.com/rogpeppe/go-internal/diff"

	"github.com/solevip/solevip/cmd/solevip/internal/clusterdir"
	"github.com/solevip/solevip/internal/host/input"
	"github.com/solevip/solevip/internal/text/printable"
)

// print shows the differences of the configuration, and the steps. Other files may be secrets, so it
// only names those.
func (p *plan) print(out, talk io.Writer) {
	var differences []string
	for _, n := range filter(p.nodes, (*node).isConnected) {
		_, exists := n.present[clusterdir.ConfigName]
		if d := difference(n, "now", "new"); exists && d != "" && !slices.Contains(differences, d) {
			differences = append(differences, d)
			fmt.Fprintln(out, d)
		}
	}
	var steps []string
	for _, n := range p.start {
		steps = append(steps, p.describeStart(n))
	}
	for _, n := range p.inOrder(p.upgrade) {
		steps = append(steps, fmt.Sprintf("%s: upgrade from %s to %s", n.name, n.status.Version, n.offer.version))
	}
	if p.removes {
		steps = append(steps, p.remove+": leave the cluster, and stop the daemon and the database server for good")
	}
	for _, n := range p.inOrder(p.reload) {
		steps = append(steps, n.name+": "+p.describeCopy(n)+"reload")
	}
	for _, n := range p.join {
		steps = append(steps, p.describeStart(n)+", and join the cluster")
	}
	for _, n := range filter(filter(p.nodes, (*node).isRunning), p.lacksVote) {
		steps = append(steps, n.name+": get a vote in the ledger")
	}
	if reached := filter(p.nodes, (*node).isConnected); len(steps) == 0 && len(reached) < len(p.nodes) {
		fmt.Fprintf(out, "Nothing differs on %s.\n", listNames(reached))
	} else if len(steps) == 0 {
		fmt.Fprintf(out, "The nodes match %s.\n", p.dir.Path)
	} else {
		fmt.Fprintf(out, "The files are fine. The steps are:\n- %s\n", printable.Lines(strings.Join(steps, "\n- ")))
	}
	for _, w := range p.warnings {
		fmt.Fprintln(talk, "warning: "+printable.Lines(w))
	}
}

func (p *plan) describeStart(n *node) string {
	install := ""
	if v := n.offer.version; v != "" && v != n.installed {
		install = "install " + v + ", "
	}
	return n.name + ": " + install + p.describeCopy(n) + "start"
}

func (p *plan) describeCopy(n *node) (text string) {
	c := p.changes[n]
	if len(c.edited) > 0 {
		text = "move the edited " + printable.List(c.edited) + " aside, "
	}
	if len(c.files) > 0 {
		text += "copy " + printable.List(c.files) + ", "
	}
	return text
}

// difference is a unified diff from a node's configuration to the wanted one, or "".
func difference(n *node, from, to string) string {
	text := func(files map[string]clusterdir.File) []byte {
		decoded, _ := input.Decode(files[clusterdir.ConfigName].Content) // the check reports a file that is no text
		return []byte(strings.ReplaceAll(string(decoded), "\r\n", "\n"))
	}
	_, body, _ := strings.Cut(string(diff.Diff(from, text(n.present), to, text(n.wanted))), "\n")
	return printable.Lines(hideSecrets(body))
}

var (
	webAddress   = regexp.MustCompile(`(?i)(https?://)(?:[^/\s]*@)?([^/?\s"',}]+)[^\s"',]*`)
	secretOption = regexp.MustCompile(`(?i)([\w-]*(?:pass|secret|token|key|body)[\w-]*["']?:[ \t]+)` +
		`("[^"\n]*"|'[^'\n]*'|[^\s,}]+)`)
)

// hideSecrets covers the two places in which a configuration may have one: a URL, and an agent's option
// or a request's body. A path stays, because it only names a secret.
func hideSecrets(text string) string {
	text = webAddress.ReplaceAllString(text, "$1$2/***")
	return secretOption.ReplaceAllStringFunc(text, func(entry string) string {
		parts := secretOption.FindStringSubmatch(entry)
		if strings.HasPrefix(strings.TrimLeft(parts[2], `"'`), "/") || strings.HasPrefix(parts[2], "{") {
			return entry
		}
		return parts[1] + "***"
	})
}

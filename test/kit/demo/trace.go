package demo

import (
	"fmt"
	"regexp"
	"strings"

	"github.com/solevip/solevip/test/kit/lab"
)

// trace prints every event of a fault, in order.
func (c *cluster) trace(r lab.Result) {
	events, err := c.Timeline(r.Report)
	if err != nil {
		c.out.detail("No trace: %v", err)
	}
	fmt.Fprintln(c.out)
	for _, e := range events {
		if text := plain(e); text != "" {
			c.out.wrap(fmt.Sprintf("   %+8.3f s  %-6s ", e.At.Sub(r.From).Seconds(), e.Who), text)
		}
	}
	fmt.Fprintln(c.out)
}

// leftOut is how the nodes start and Raft finds its leader. `solevip-lab logs` has everything.
var leftOut = regexp.MustCompile(`from=raft|Raft leadership|^(ledger|listening for Raft|registered|configuration)\b`)

// rewritten makes a log's line shorter, in order.
var rewritten = []struct {
	from *regexp.Regexp
	to   string
}{
	{regexp.MustCompile(`/[0-9a-z]{8}\.[0-9a-z]{8}`), ""}, // a boot's ids, behind its node
	{regexp.MustCompile(`took=`), "in "},
	{regexp.MustCompile(` (group=db|target=db\d|epoch=\d+)\b`), ""},
}

// plain is a log's line for somebody who doesn't know the program; empty: not for them.
func plain(e lab.Event) string {
	if leftOut.MatchString(e.Text) {
		return ""
	}
	text := e.Text
	for _, r := range rewritten {
		text = r.from.ReplaceAllString(text, r.to)
	}
	return strings.TrimSpace(text)
}

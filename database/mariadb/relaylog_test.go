package mariadb

import (
	"fmt"
	"strings"
	"testing"

	"github.com/solevip/solevip/database/internal/logfile"
)

func TestBacklog(t *testing.T) {
	for name, row := range map[string]struct {
		applied, logged string
		log             string // "|" is a break
		want            string // the run's ends, the end of all runs, and how many are stranded
	}{
		"the rest is applied":           {"0-1-5", "", "0-1-4 0-1-5 0-1-6 0-1-7", "0-1-6 0-1-7 0-1-7 0"},
		"nothing is left":               {"0-1-5", "", "0-1-4 0-1-5", "0-0-0 0-0-0  0"},
		"applied files were purged":     {"0-1-5", "", "0-1-6", "0-1-6 0-1-6 0-1-6 0"},
		"the data are older":            {"0-1-3", "", "0-1-6 0-1-7", "0-0-0 0-0-0  2"},
		"the primary omitted numbers":   {"0-1-5", "", "0-1-5 0-1-9", "0-1-9 0-1-9 0-1-9 0"},
		"a gap strands what follows":    {"0-1-5", "", "0-1-6 | 0-1-8 0-1-9", "0-1-6 0-1-6 0-1-6 2"},
		"a break without a gap":         {"0-1-5", "", "0-1-6 | 0-1-7", "0-1-6 0-1-6 0-1-7 0"},
		"DDL lacks its position":        {"0-1-5", "0-1-6", "0-1-6 0-1-7", "0-1-7 0-1-7 0-1-7 0"},
		"another domain is ahead":       {"0-1-5,1-1-2", "", "0-1-6 1-1-2 0-1-7", "0-1-6 0-1-6 0-1-7 0"},
		"the applier would skip itself": {"0-1-5", "", "0-2-6 0-1-7", "0-0-0 0-0-0  2"},
	} {
		b := backlog{own: 2}
		b.applied, _ = parsePosition(row.applied)
		b.logged, _ = parsePosition(row.logged)
		for part := range strings.SplitSeq(row.log, "|") {
			all, _ := parsePosition(strings.ReplaceAll(part, " ", ","))
			for i, g := range all {
				head := logfile.Transaction{Domain: g.domain, Server: g.server, Number: g.number}
				b.add(logfile.Received{Transaction: head, Path: "relay-bin.000001", AfterBreak: i == 0})
			}
		}
		got := fmt.Sprintf("%s %s %s %d", gtidOf(b.first.Transaction), gtidOf(b.last.Transaction), b.end, b.stranded)
		if got != row.want {
			t.Errorf("%s: %q, want %q", name, got, row.want)
		}
	}
}

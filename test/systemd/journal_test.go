package systemd

import (
	"fmt"
	"strings"
	"time"
)

// checkJournal reads what solevip and the server's unit logged during a step.
func (s *site) checkJournal(node string, since time.Time, paired bool) {
	s.t.Helper()
	forbid := func(priorities, fault string, texts ...string) {
		s.t.Helper()
		lines := s.journal(node, fmt.Sprintf("--since=@%d.%06d", since.Unix(), since.Nanosecond()/1000),
			"--priority="+priorities, "--unit=solevip*", "--unit="+s.engine.unit)
		for line := range strings.Lines(lines) {
			for _, text := range texts {
				if strings.Contains(line, text) {
					s.t.Errorf("%s: %s", fault, line)
				}
			}
		}
	}
	forbid("notice..debug", "journalctl -p warning misses it", "level=WARN", "level=ERROR")
	forbid("debug", "a second time stamp", ": time=")
	if paired {
		forbid("warning", "false advice", "run solevip db init", "run: solevip db init")
	}
}

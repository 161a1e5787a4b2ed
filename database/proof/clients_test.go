package proof

import (
	"strings"
	"testing"

	"github.com/solevip/solevip/database/clients"
)

func TestTheWayBackIsACommandThatWorksNow(t *testing.T) {
	const waits = "(no command)"
	const dismiss, back = "solevip db dismiss orders", "solevip switchover orders --to db2"
	for name, row := range map[string]struct {
		change  func(*site)
		command string
	}{
		"the previous primary replicates": {func(*site) {}, back},
		"it is down":                      {func(s *site) { s.crash(&s.Standby) }, waits},
		"it can't hold the group":         {func(s *site) { s.Obstacle = "a check fails" }, waits},
		"the group is back already":       {func(s *site) { s.Primary.Clients.LastOn = "db1" }, dismiss},
		"the clients still have time":     {func(s *site) { s.Primary.Clients.State = clients.Awaited }, ""},
		"the report is of another epoch":  {func(s *site) { s.Primary.Clients.Epoch-- }, ""},
		"the primary is gone":             {func(s *site) { s.silent = []string{"db1"} }, ""},
	} {
		s := serving()
		s.Primary.Clients = clients.Report{Epoch: s.group.Epoch, State: clients.Missing, LastOn: "db2"}
		row.change(&s)
		p := s.seen().MissingClients()
		namesTheWay := strings.Contains(p.Advice(), back) || s.Primary.Clients.LastOn == "db1"
		if p.Command != strings.TrimPrefix(row.command, waits) ||
			p.IsZero() != (row.command == "") || !p.IsZero() && !namesTheWay {
			t.Errorf("%s: %+v", name, p)
		}
	}
}

package recipes_test

import (
	"fmt"
	"strings"
)

// allReport waits until the first line of every node's status has all the phrases.
func (s *site) allReport(phrases ...string) {
	s.t.Helper()
	var out string
	s.await("every node reports "+strings.Join(phrases, ", "), func() error {
		for _, n := range s.Machines() {
			out, _ = s.sh(n.Name, command("status"))
			headline, _, _ := strings.Cut(out, "\n")
			for _, phrase := range phrases {
				if !strings.Contains(headline, phrase) {
					return fmt.Errorf("%s reports:\n%s", n.Name, out)
				}
			}
		}
		return nil
	})
	s.t.Log(out)
}

// followsManager checks that a healthy replica is no fault, and that no command promises to move
// the VIP there.
func (s *site) followsManager(manager, primary, replica string) {
	s.t.Helper()
	s.allReport("✓ shop is up on " + primary + "; " + replica + " can take over if " + manager + " promotes it")
	for _, n := range s.Machines() {
		s.await(n.Name+" shows no fault", func() error {
			out, err := s.sh(n.Name, command("status --require-failover"))
			for _, word := range []string{"fault", "bad", "can't"} {
				if strings.Contains(out, word) {
					return fmt.Errorf("the status has %q:\n%s", word, out)
				}
			}
			return err
		})
	}
	for _, args := range []string{"switchover shop --dry-run", "switchover shop", "switchover shop --to " + replica} {
		out, err := s.sh(primary, command(args))
		s.t.Log(out)
		if err == nil || !strings.Contains(out, manager) {
			s.t.Errorf("%s must refuse, and name %s", args, manager)
		}
	}
	out, _ := s.sh(primary, command("node standby --reason disks "+primary))
	s.t.Log(out)
	if !strings.Contains(out, "only "+manager+" can promote") {
		s.t.Error("node standby gave no warning")
	}
	s.sh(primary, command("node online "+primary))
	s.awaitHolder(primary)
}

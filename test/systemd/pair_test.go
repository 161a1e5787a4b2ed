package systemd

import (
	"encoding/json"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/solevip/solevip/api"
)

// pair is a group whose partner may take over. Each taking of the group raises the epoch by one.
type pair struct {
	primary, standby string
	epoch            uint64
}

// pairAt is the pair as a member sees it, or an error while it sees none.
func (s *site) pairAt(member string) (pair, error) {
	out, err := s.try(member, "solevip status -o json")
	if err != nil {
		return pair{}, err
	}
	var status api.Status
	if err := json.Unmarshal([]byte(out), &status); err != nil || len(status.Groups) != 1 {
		return pair{}, fmt.Errorf("status of %s: %v\n%s", member, err, out)
	}
	g := status.Groups[0]
	d := g.Database
	if d == nil || !g.Held || g.Holder != d.Primary || d.Server == nil || !d.Server.Up || d.Server.Writable != (member == d.Primary) ||
		!slices.ContainsFunc(d.Nodes, func(n api.DatabaseNode) bool { return n.Node == d.Standby && n.MayTakeOver }) {
		return pair{}, fmt.Errorf("%s sees no protected pair: %s", member, g.Data())
	}
	for _, n := range d.Nodes {
		if n.Node != d.Primary && n.Node != d.Standby && n.State != api.DatabaseStreaming {
			return pair{}, fmt.Errorf("%s sees %s as %s", member, n.Node, n.State)
		}
	}
	return pair{d.Primary, d.Standby, g.Epoch}, nil
}

// awaitPair waits until the client writes and all members see the same pair. Then no row may be missing.
func (s *site) awaitPair() (p pair) {
	s.t.Helper()
	s.awaitWrites()
	s.await("a primary, and a standby that may take over", func() (err error) {
		if p, err = s.pairAt("db1"); err != nil {
			return err
		}
		for _, member := range s.members[1:] {
			if other, err := s.pairAt(member); err != nil {
				return err
			} else if other != p {
				return fmt.Errorf("db1 sees %+v, %s sees %+v", p, member, other)
			}
		}
		return nil
	})
	s.awaitWrites()
	s.expectRows(p.primary)
	return p
}

// expectOneMove waits for the pair, in which the standby must have become the primary in one move.
func (s *site) expectOneMove(before pair) {
	s.t.Helper()
	if after := s.awaitPair(); after.primary != before.standby || after.epoch != before.epoch+1 {
		s.t.Fatalf("the pair went from %+v to %+v, want one move to the standby", before, after)
	}
}

// awaitWrites waits for the acknowledgement of a row that is sent from now on.
func (s *site) awaitWrites() {
	s.t.Helper()
	before, _, _ := s.client.progress()
	s.await("the client's next write", func() error {
		if _, rows, err := s.client.progress(); len(rows) == 0 || rows[len(rows)-1] <= before {
			return fmt.Errorf("its last error: %v", err)
		}
		return nil
	})
}

// expectRows checks that a server has the row from before db init, and each that was acknowledged since.
func (s *site) expectRows(node string) {
	s.t.Helper()
	_, acknowledged, _ := s.client.progress()
	has := map[string]bool{}
	for row := range strings.FieldsSeq(s.run(node, s.engine.sql("select n from t"))) {
		has[row] = true
	}
	if lost := slices.DeleteFunc(append(acknowledged, 0), func(row int) bool { return has[strconv.Itoa(row)] }); len(lost) > 0 {
		s.t.Fatalf("%s lacks %d acknowledged rows: %v", node, len(lost), lost)
	}
}

package operator

import (
	"strings"
	"testing"

	"github.com/solevip/solevip/api"
)

func TestAPrimaryThatOnlyAnOperatorCanMoveIsRefusedADrain(t *testing.T) {
	for want, spoil := range map[string]func(*api.Status){
		"Patroni": func(s *api.Status) { s.Nodes[1].Managers = map[string]string{"db": "Patroni"} },
	} {
		s := api.Status{Node: "db1", Nodes: []api.Machine{{Name: "db1"}, {Name: "db2"}}, Groups: []api.Group{{Name: "db", Holder: "db1"}}}
		if refusal := refuseHolder(s); refusal != nil {
			t.Errorf("an ordinary holder: %v", refusal)
		}
		spoil(&s)
		if refusal := refuseHolder(s); refusal == nil || !strings.Contains(refusal.What, want) {
			t.Errorf("the refusal is %v, want one that names %s", refusal, want)
		}
		if s.Node = "db2"; refuseHolder(s) != nil {
			t.Errorf("%s: the replica is refused too", want)
		}
	}
}

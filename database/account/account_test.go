package account

import (
	"context"
	"errors"
	"net/netip"
	"os"
	"slices"
	"strings"
	"testing"

	"github.com/solevip/solevip/database/dbstate"
)

var (
	members    = []dbstate.Peer{{Node: "a", Address: netip.MustParseAddrPort("127.0.0.5:1")}, {Node: "b", Address: netip.MustParseAddrPort("127.0.0.6:1")}}
	behindNAT  = netip.MustParseAddr("192.0.2.7")
	errRefused = errors.New("refused")
)

func pair(t *testing.T) (a, b *Store) {
	stores := map[string]*Store{}
	for _, m := range members {
		stores[m.Node] = Open(&Options{Self: m.Node, Members: members, Exchange: func(_ context.Context, to string, sent Message) (Message, error) {
			return stores[to].Admit(m.Node, behindNAT, sent, func() {})
		}}, t.TempDir()+"/data")
	}
	return stores["a"], stores["b"]
}

func TestAMemberThatIsRefusedGetsThePasswordAndIsAdmitted(t *testing.T) {
	a, b := pair(t)
	_, err1 := b.Renew(t.Context())
	secret, err2 := a.Renew(t.Context())
	err3 := b.LogIn(t.Context(), members[0], "", func(err error) bool { return err == errRefused }, func(password string) error {
		if password != secret.Password || !slices.Contains(a.Addresses(), behindNAT) {
			return errRefused
		}
		return nil
	})
	if err := errors.Join(err1, err2, err3); err != nil || a.Secret() != secret || b.Secret() != secret {
		t.Fatalf("the newer password did not win: %v", err)
	}
	if info, err := os.Stat(b.Path()); err != nil || info.Mode().Perm() != 0o600 {
		t.Errorf("the file: %v, %v", info, err)
	}
}

func TestOnlyMembersAreAnsweredAndOnlyPlainPasswordsKept(t *testing.T) {
	a, _ := pair(t)
	secret, _ := a.Renew(t.Context())
	if answer, err := a.Admit("arbiter", behindNAT, Message{}, func() {}); err == nil || answer.Password != "" {
		t.Error("a node that is no member got an answer")
	}
	if _, err := a.Admit("b", behindNAT, Message{Secret: Secret{"a password with a ' in it", secret.Made + 1}}, func() {}); err != nil || a.Secret() != secret {
		t.Errorf("a password with a quote replaced the good one: %v", err)
	}
}

func TestAFurtherReplicaKeepsThePasswordInItsTable(t *testing.T) {
	a, _ := pair(t)
	if err := a.Obstacle(t.Context(), []string{"127.0.0.6"}); err != nil {
		t.Errorf("with the standby alone: %v", err)
	}
	if err := a.Obstacle(t.Context(), []string{"127.0.0.6", "192.0.2.9"}); err == nil || !strings.Contains(err.Error(), "192.0.2.9") {
		t.Errorf("with a further replica: %v", err)
	}
}

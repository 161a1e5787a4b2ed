package postgresql

import (
	"context"
	"fmt"
	"strconv"
	"testing"

	"github.com/jackc/pgx/v5/pgconn"

	"github.com/solevip/solevip/database"
	"github.com/solevip/solevip/database/dbstate"
	"github.com/solevip/solevip/database/internal/poll"
	"github.com/solevip/solevip/test/kit/contract"
	"github.com/solevip/solevip/test/kit/need"
	"github.com/solevip/solevip/test/kit/tier"
)

func TestContract(t *testing.T) {
	tier.Lab(t)
	need.OtherUsers(t)
	_, err := programs()
	need.Available(t, err)
	t.Parallel()
	contract.Run(t, contract.Subject{
		New: newContractMember,
		Traits: map[contract.Trait]string{
			contract.DemoteShutsDown:  "a primary can't become a standby while it runs",
			contract.SyncsReceivedLog: "a standby acknowledges WAL only after it has flushed it",
			contract.RenewsNothing:    "Follow removes a tail by a rewind",
			contract.WaitsByName:      "synchronous_standby_names has one name",
		},
		Lab: []string{
			"Promote can make commits wait for a replica",
			"a comparison finds a missing row, and nothing else",
			"CatchUp applies what was received before a restart",
			"a former primary rejoins with every acknowledged row",
			"Detach leaves a primary and an asynchronous replica",
		},
	})
}

// contractMember is a node for the contract suite.
type contractMember struct {
	*contract.Link
	n *node
}

func newContractMember(t *testing.T, index int) contract.Member {
	return contractMember{contract.NewLink(t), newNode(t, string(rune('a'+index)))}
}

func (m contractMember) Driver() database.Driver { return m.n.Server }
func (m contractMember) Peer() dbstate.Peer      { return m.n.peer }

func (m contractMember) Crash(ctx context.Context) error {
	return contract.Crash(ctx, m.n.pg.processes()...)
}

func (m contractMember) Freeze(ctx context.Context) error {
	return contract.Freeze(ctx, m.n.pg.processes()...)
}

// PauseReplay returns before the pause has begun, but the server checks for it before each record.
func (m contractMember) PauseReplay(ctx context.Context) error {
	return m.n.conns.with(func(c *session, ctx context.Context) error {
		if err := c.Do(ctx, "SELECT pg_wal_replay_pause()"); err != nil {
			return err
		}
		const idle = "SELECT 1 FROM pg_stat_activity WHERE backend_type = 'startup' AND wait_event IS NOT NULL"
		return poll.Until(ctx, func() (bool, error) { // it may be in the middle of a commit
			r, err := c.Row(ctx, idle)
			return r != nil || err != nil, err
		})
	})(ctx)
}

// BlockReplay can only pause, because no lock of a reader keeps an INSERT from being replayed.
func (m contractMember) BlockReplay(ctx context.Context) error { return m.PauseReplay(ctx) }

func (m contractMember) BeginDump(ctx context.Context) error {
	return contract.Repeat(ctx, m.Connect, "SET application_name = pg_dump")
}

func (m contractMember) Connect(ctx context.Context) (contract.Session, error) {
	c, err := m.n.client(ctx)
	return contractSession{c}, err
}

func (m contractMember) Rows(ctx context.Context) (all []int, err error) {
	c, err := m.n.client(ctx)
	if err != nil {
		return nil, err
	}
	defer c.Close(ctx)
	result := c.ExecParams(ctx, "SELECT id FROM orders", nil, nil, nil, nil).Read()
	for _, row := range result.Rows {
		id, _ := strconv.Atoi(string(row[0]))
		all = append(all, id)
	}
	return all, result.Err
}

type contractSession struct{ c *pgconn.PgConn }

func (s contractSession) Insert(ctx context.Context, row int) error {
	return s.Exec(ctx, fmt.Sprintf("INSERT INTO orders VALUES (%d)", row))
}

func (s contractSession) Exec(ctx context.Context, statement string) error {
	_, err := s.c.Exec(ctx, statement).ReadAll()
	return err
}

func (s contractSession) Close() { s.c.Close(context.Background()) }

package postgresql

import (
	"context"
	"fmt"
	"net/netip"
	"os"
	"slices"
	"strconv"
	"strings"

	"github.com/solevip/solevip/database"
	"github.com/solevip/solevip/database/internal/setup"
	"github.com/solevip/solevip/database/internal/unit"
)

// Setup lists what is still to be done before solevip can manage this server. It changes nothing
// itself.
func (s *Server) Setup(ctx context.Context, p database.Plan) ([]database.Step, error) {
	c, err := s.session(ctx)
	if err != nil {
		return nil, err
	}
	defer c.Close()
	f, err := c.facts(ctx)
	if err != nil {
		return nil, err
	}
	if major, _ := strconv.Atoi(strings.FieldsFunc(f.set["server_version"], func(r rune) bool { return r < '0' || r > '9' })[0]); major < 13 {
		return nil, fmt.Errorf("PostgreSQL %s is too old; 13 or later is needed", f.set["server_version"])
	}
	if err := c.checkFiles(ctx); err != nil {
		return nil, err
	}
	if err := setup.CanReceive(p, s.needed()); err != nil {
		return nil, err
	}
	dropIn, err := s.unit(ctx, p)
	if err != nil {
		return nil, err
	}
	account, err := s.accountSteps(ctx, c, p)
	if err != nil {
		return nil, err
	}
	if p.Managed || f.standby() {
		return slices.Concat(setup.Lasting(dropIn), s.access(f), s.settings(ctx, p, f), account), nil
	}
	// An open server is made to start closed last of all: until then it survives an init that ends,
	// and its restart keeps the rows of unlogged tables.
	return slices.Concat(s.access(f), s.settings(ctx, p, f), account, dropIn), nil
}

func (s *Server) accountSteps(ctx context.Context, c *session, p database.Plan) ([]database.Step, error) {
	if ready, err := c.accountReady(ctx); err != nil || ready || !p.Data {
		return nil, err
	}
	return []database.Step{{
		Text: "create the schema solevip, and the account " + account + " with REPLICATION, pg_monitor, and the functions that pg_rewind needs",
		Do:   s.with((*session).createAccount),
	}}, nil
}

// unit is the step that writes the drop-in. Where a Control starts the server, solevip alone does
// that.
func (s *Server) unit(ctx context.Context, p database.Plan) ([]database.Step, error) {
	if s.o.Control != "" {
		return nil, nil
	}
	if err := unit.Named(s.o.Unit).Literal(p, s.o.Data, s.ownerName); err != nil {
		return nil, err
	}
	return setup.DropIn(ctx, unit.Named(s.o.Unit), s.dropIn(p)), nil
}

// access is the step that adds [ownRules].
func (s *Server) access(f facts) []database.Step {
	path := f.set["hba_file"]
	if now, err := os.ReadFile(path); err == nil && withOwnRules(string(now)) == string(now) {
		return nil
	}
	return []database.Step{{
		Text: "let " + account + " connect from other machines: two lines in " + path,
		Do: func(ctx context.Context) error {
			now, err := os.ReadFile(path)
			if err != nil {
				return err
			}
			if err := (ruleFile{path, withOwnRules(string(now))}).write(path); err != nil {
				return err
			}
			return s.with(func(c *session, ctx context.Context) error { return c.reload(ctx) })(ctx)
		},
	}}
}

// settings has the running server take what the promise rests on: by a restart only where it must
// be.
func (s *Server) settings(ctx context.Context, p database.Plan, f facts) []database.Step {
	var change, restart []string
	want := func(name, value string, again bool) {
		change = append(change, "ALTER SYSTEM SET "+name+" = "+quote(value))
		if again {
			restart = append(restart, name)
		}
	}
	for _, r := range rules {
		if got := f.set[r.name]; !slices.Contains(r.fine, got) {
			want(r.name, r.want, r.restart)
		}
	}
	if !f.rewindable() {
		want("wal_log_hints", "on", true)
	}
	if loopback(f.set["listen_addresses"]) {
		want("listen_addresses", "*", true)
	}
	if n, _ := strconv.Atoi(f.set["max_wal_senders"]); n < 5 {
		want("max_wal_senders", "10", true)
	}
	if mb, _ := strconv.Atoi(f.set["wal_keep_size"]); mb < leastLog {
		want("wal_keep_size", fmt.Sprintf("%dMB", keepLog), false)
	}
	if f.set["max_slot_wal_keep_size"] == "-1" {
		want("max_slot_wal_keep_size", fmt.Sprintf("%dMB", s.slotLimit()), false)
	}
	if ms, _ := strconv.Atoi(f.set["wal_receiver_timeout"]); ms == 0 || ms > 10000 {
		want("wal_receiver_timeout", "10s", false)
	}
	if ms, _ := strconv.Atoi(f.set["wal_retrieve_retry_interval"]); ms > 1000 {
		want("wal_retrieve_retry_interval", "500ms", false)
	}
	if len(change) == 0 {
		return nil
	}
	steps := []database.Step{{
		Text: strings.Join(change, "; "),
		Do: s.with(func(c *session, ctx context.Context) error {
			return c.reload(ctx, change...)
		}),
	}}
	if len(restart) == 0 {
		return steps
	}
	steps[0].Undo = s.restorer(restart)
	return s.restart(ctx, p, f, restart).After(p, steps)
}

func (s *Server) with(do func(*session, context.Context) error) func(context.Context) error {
	return func(ctx context.Context) error {
		c, err := s.session(ctx)
		if err != nil {
			return err
		}
		defer c.Close()
		return do(c, ctx)
	}
}

// loopback reports whether no other machine can connect.
func loopback(addresses string) bool {
	for one := range strings.SplitSeq(addresses, ",") {
		one = strings.TrimSpace(one)
		if at, err := netip.ParseAddr(one); one != "" && one != "localhost" && (err != nil || !at.IsLoopback()) {
			return false
		}
	}
	return true
}

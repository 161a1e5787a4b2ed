package clientauth

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"reflect"
	"slices"
	"strconv"
	"time"

	"github.com/solevip/solevip/database/dbstate"
	"github.com/solevip/solevip/database/internal/rehearsal"
	"github.com/solevip/solevip/database/postgresql/internal/datadir"
	"github.com/solevip/solevip/database/postgresql/internal/pgsql"
	"github.com/solevip/solevip/internal/problem"
	"github.com/solevip/solevip/internal/text/printable"
)

// maxTerms limits the bytes of one client's terms. Without them, a replica judges its rules alone.
const maxTerms = 3000

// Checker belongs to one server, and serves one goroutine at a time.
type Checker struct {
	Data datadir.Dir
	// Server runs queries as a superuser.
	Server *pgsql.Pool
	// Login opens a new session, which alone knows when the postmaster last read its files.
	Login func(context.Context) (*pgsql.Session, error)

	loaded *files // the rules that a primary was last known to have in force
	names  hostNames
	// versions has each client's TLS version as last seen, because its sessions may be short.
	versions map[account]string
}

// Describe sets the terms of each client, on the primary. They are those of the rules in force.
func (k *Checker) Describe(ctx context.Context, clients []dbstate.Client) error {
	if len(clients) == 0 {
		return nil
	}
	f, isInForce, err := k.findRulesInForce(ctx)
	if err != nil || f.broken != "" {
		return err
	}
	known, err := readCatalog(ctx, k.Server, k.Data.Major(), clients, false)
	if err != nil {
		return err
	}
	if err := k.readVersions(ctx, clients); err != nil {
		return err
	}
	for i, o := range k.findOrigins(ctx, f.Rules, clients) {
		t := f.at(o)
		t.ClientTLS = k.versions[account{o.addr.String(), clients[i].User}]
		if l, isNamed := known.findLogin(clients[i]); isNamed {
			r, refused := known.match.judge(t, l)
			r.Databases, r.Users = []string{"all"}, []string{"all"}
			if t.Rules = nil; refused == (refusal{}) {
				t.Rules = []rule{r}
			}
		}
		text, _ := json.Marshal(t) // strings and booleans can't fail
		// A file that is not in force doesn't prove that the primary refuses a client.
		if clients[i].Terms = ""; len(text) <= maxTerms && (isInForce || len(t.Rules) > 0) {
			clients[i].Terms = string(text)
		}
	}
	return known.err
}

type account struct{ addr, role string }

const versionsQuery = `SELECT host(client_addr) AS addr, pg_get_userbyid(usesysid) AS role, min(sslversion) AS version
	FROM pg_stat_get_activity(NULL) WHERE ssl GROUP BY 1, 2`

func (k *Checker) readVersions(ctx context.Context, clients []dbstate.Client) error {
	versions := map[account]string{}
	for _, c := range clients {
		if who := (account{c.Addr.String(), c.User}); c.TLS {
			versions[who] = k.versions[who]
		}
	}
	if k.versions = versions; len(versions) == 0 {
		return nil
	}
	rows, err := k.Server.Rows(ctx, versionsQuery)
	for _, r := range rows {
		versions[account{r["addr"], r["role"]}] = r["version"]
	}
	return err
}

// findRulesInForce returns the files, unless they have changed since the server loaded them. It then
// returns their earlier rules, if this process has seen those.
func (k *Checker) findRulesInForce(ctx context.Context) (_ files, isInForce bool, _ error) {
	f, err := readFiles(ctx, k.Server, k.Data)
	if err != nil {
		return f, false, err
	}
	if f.broken == "" && (k.loaded == nil || !reflect.DeepEqual(f, *k.loaded)) {
		if at, err := k.readLoadTime(ctx); err == nil && !f.changedSince(at) { // the server may be full
			k.loaded = &f
		}
	}
	return *cmp.Or(k.loaded, &f), k.loaded != nil, nil
}

func (k *Checker) readLoadTime(ctx context.Context) (time.Time, error) {
	c, err := k.Login(ctx)
	if err != nil {
		return time.Time{}, err
	}
	defer c.Drop()
	r, err := c.Row(ctx, "SELECT (extract(epoch FROM pg_conf_load_time()) * 1e6)::bigint AS at")
	micros, _ := strconv.ParseInt(r["at"], 10, 64)
	return time.UnixMicro(micros), err
}

// Check returns the clients that a replica would refuse. Its files count, whether it has loaded them
// or not, because a promotion reloads them. The primary reports none of these findings.
func (k *Checker) Check(ctx context.Context, clients []dbstate.Client) (found []dbstate.Finding, _ error) {
	if k.loaded = nil; len(clients) == 0 {
		return nil, nil
	}
	f, err := readFiles(ctx, k.Server, k.Data)
	if err != nil {
		return nil, err
	}
	if f.broken != "" {
		return []dbstate.Finding{rehearsal.Lacks(problem.ClientRefused, "valid access rules",
			f.broken+", so the rules for the clients are unknown, and the server would not start again",
			"correct the file, and reload the server; the view pg_hba_file_rules shows errors")}, nil
	}
	hasUnnamed := slices.ContainsFunc(clients, func(c dbstate.Client) bool { return c.User == "" })
	known, err := readCatalog(ctx, k.Server, k.Data.Major(), clients, hasUnnamed)
	if err != nil {
		return nil, err
	}
	for i, o := range k.findOrigins(ctx, f.Rules, clients) {
		c := clients[i]
		l, refused := known.judgeClient(c, f.at(o))
		if refused == (refusal{}) {
			continue
		}
		if o.name == "" && slices.ContainsFunc(f.Rules, rule.namesHost) {
			refused.why += ", and this node finds no host name for that address"
			refused.remedy = "make that name resolve in both directions there, or " + refused.remedy
		}
		who := fmt.Sprintf("the client %s (role %s, database %s)", c.Addr, l.role.name, l.database)
		if c.User == "" {
			who = fmt.Sprintf("the client %s, if it is role %s in database %s,", c.Addr, l.role.name, l.database)
		}
		found = append(found, rehearsal.Lacks(problem.ClientRefused, "rule for "+who,
			printable.Line(who+" would be refused: "+refused.why), refused.remedy))
	}
	return found, known.err
}

// judgeClient returns a login of the client that this server would refuse, and why.
func (k *catalog) judgeClient(c dbstate.Client, here terms) (login, refusal) {
	var primary terms
	isCompared := json.Unmarshal([]byte(c.Terms), &primary) == nil
	l, exists := k.findLogin(c)
	switch {
	case c.User == "" && isCompared:
		return k.findLostLogin(c, here, primary)
	case c.User == "":
		return k.findAnyLogin(c, here)
	case !exists:
		return l, refusal{}
	case isCompared:
		return l, k.match.compare(here, primary, l)
	}
	_, refused := k.match.judge(here, l)
	return l, refused
}

// findLostLogin returns a login from the client's address that only the primary admits. Most clients
// try both with and without TLS, so one way that works on both servers is enough.
func (k *catalog) findLostLogin(c dbstate.Client, here, primary terms) (login, refusal) {
	for _, l := range k.listCandidates(c, slices.Concat(here.Rules, primary.Rules)) {
		var refused refusal
		for _, l.tls = range []bool{true, false} {
			if _, there := k.match.judge(primary, l); there != (refusal{}) {
				continue
			}
			if refused = k.match.compare(here, primary, l); refused == (refusal{}) {
				break
			}
		}
		if refused != (refusal{}) {
			return l, refused
		}
	}
	return login{}, refusal{}
}

// findAnyLogin returns a refusal only if no login from the client's address could succeed.
func (k *catalog) findAnyLogin(c dbstate.Client, here terms) (l login, refused refusal) {
	for _, l = range k.listCandidates(c, here.Rules) {
		for _, l.tls = range []bool{true, false} {
			if _, refused = k.match.judge(here, l); refused == (refusal{}) {
				return l, refused
			}
		}
	}
	return l, refused
}

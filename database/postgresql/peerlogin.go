package postgresql

import (
	"context"
	"fmt"
	"net/netip"
	"time"

	"github.com/solevip/solevip/database/logincheck"
	"github.com/solevip/solevip/database/postgresql/internal/kept"
	"github.com/solevip/solevip/database/postgresql/internal/peertls"
	"github.com/solevip/solevip/database/postgresql/internal/replstate"
	pgrole "github.com/solevip/solevip/database/postgresql/internal/role"
)

// reportTime is how long a member's daemon may take to report its server's certificate.
const reportTime = 3 * time.Second

// connectPeer logs in at a member's server, in the safest way that it allows.
func (cs *connections) connectPeer(ctx context.Context, password string, at netip.AddrPort) (*kept.Conn, error) {
	var conn *kept.Conn
	way, err := cs.logInSafely(ctx, at, func(a peertls.Attempt) (err error) {
		conn, err = cs.pg.endpoint().ConnectPeer(ctx, pgrole.Name, password, at, a)
		return err
	})
	if err != nil {
		return nil, err
	}
	conn.Way = way
	return conn, nil
}

// tryReplication returns the way for a WAL receiver, to which other access rules may apply than to a
// session. Given no password, it reads one.
func (cs *connections) tryReplication(ctx context.Context, password string, at netip.AddrPort) (peertls.Way, error) {
	if password == "" {
		var err error
		if password, err = cs.password(ctx); err != nil {
			return peertls.Way{}, err
		}
	}
	ctx, cancel := context.WithTimeout(ctx, handshakeTime)
	defer cancel()
	return cs.logInSafely(ctx, at, func(a peertls.Attempt) error {
		return cs.pg.endpoint().TryReplication(ctx, pgrole.Name, password, at, a)
	})
}

func (cs *connections) logInSafely(ctx context.Context, at netip.AddrPort,
	try func(peertls.Attempt) error) (peertls.Way, error) {
	target := peertls.Target{Address: at, Try: try, Conclusive: kept.Conclusive}
	if o := cs.pg.o.Account; o != nil && o.Logins != nil {
		target.Ask = func(ctx context.Context) (logincheck.Facts, error) {
			ctx, cancel := context.WithTimeout(ctx, reportTime)
			defer cancel()
			for _, m := range o.Members {
				if m.Address == at {
					return o.Logins(ctx, m.Node)
				}
			}
			return logincheck.Facts{}, fmt.Errorf("no member has the server at %s", at)
		}
	}
	return cs.ways.LogIn(ctx, cs.accounts.TLS(), target)
}

// chooseReceiverTLS returns the end of a running standby's connection string. Commits may be waiting,
// so it spends a trial login only where the way of the session is in doubt.
func (cs *connections) chooseReceiverTLS(ctx context.Context, there *session, primary netip.AddrPort,
	f replstate.Facts) (string, error) {
	way, streams := there.Conn().Way, f.Receiver["status"] == "streaming"
	switch {
	case way.Method == peertls.Configured || f.Follows() != primary:
		return cs.prepareReceiver(way)
	case !streams:
		return cs.findReceiverTLS(ctx, there.Conn().Password, primary, way)
	case peertls.Usual(cs.accounts.TLS()).Matches(f.Source):
		return peertls.ParametersIn(f.Source), nil
	}
	tried, err := cs.tryReplication(ctx, there.Conn().Password, primary)
	if err != nil && f.Source["user"] == pgrole.Name { // the present parameters work, and a check warns of them
		return peertls.ParametersIn(f.Source), nil
	} else if err == nil {
		way = tried
	}
	return cs.prepareReceiver(way)
}

// findReceiverTLS returns the end of the WAL receiver's connection string, by a trial login. If that
// fails, the receiver keeps trying in the given way.
func (cs *connections) findReceiverTLS(ctx context.Context, password string, primary netip.AddrPort,
	otherwise peertls.Way) (string, error) {
	way, err := cs.tryReplication(ctx, password, primary)
	if err != nil {
		way = otherwise
	}
	return cs.prepareReceiver(way)
}

// prepareReceiver returns the parameters of a way, and writes the file that they name.
func (cs *connections) prepareReceiver(way peertls.Way) (string, error) {
	if way.Method != peertls.Issuer {
		return way.Parameters(), nil
	}
	return way.Parameters(), cs.pg.data().Write(peertls.IssuerFile, way.Issuer)
}

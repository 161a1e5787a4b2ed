package db_test

import (
	"context"
	"database/sql"
	"fmt"
	"net"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/jackc/pgx/v5/pgproto3"
	"github.com/jackc/pgx/v5/stdlib"

	"github.com/solevip/solevip/test/kit/lab"
	"github.com/solevip/solevip/test/kit/tier"
)

// way is where a client runs, and the address that it connects to.
type way struct{ from, to string }

// cancelBed is a pair without other clients, so that no other commit starts a hold.
type cancelBed struct {
	*bed
	o                options
	primary, standby string
	row              int64
}

// TestCancelsOnEveryWay cancels commits that a frozen standby can't confirm. No client may learn of a
// success before the standby has its row.
func TestCancelsOnEveryWay(t *testing.T) {
	tier.Long(t)
	for _, o := range []options{{}, {postgresql: true}, {mysql: true}} {
		t.Run(o.kind(), func(t *testing.T) {
			t.Parallel()
			o.alone = "60s"
			b := &cancelBed{bed: newBed(t, builtIn{}, o), o: o}
			b.primary = b.primaryNode()
			b.standby = lab.Other(b.primary)
			b.load.end()
			n, _ := lab.NodeNamed(b.primary)
			own := n.Addr.String()
			ways := []way{{"client", lab.VIP.String()}, {"client", own}, {b.standby, own}, {b.primary, "127.0.0.1"}}
			for i, w := range ways {
				if o.postgresql {
					b.cancelsAtOnce(w, ways[(i+1)%len(ways)])
				}
				if !o.mysql {
					b.killsAtOnce(w)
				}
			}
			b.standbyReconnectsDuringHold(ways[2])
			if o.mysql {
				b.shutdownAcknowledgesNothing(ways[1:])
			} else {
				b.detachEndsTheScreen()
			}
		})
	}
}

// session is a client's connection, which has logged in.
type session struct {
	*sql.Conn
	id string
}

func (b *cancelBed) dialBy(w way) dialer {
	return func(ctx context.Context) (net.Conn, error) {
		return b.Dial(ctx, w.from, net.JoinHostPort(w.to, b.engine.port()))
	}
}

func (b *cancelBed) logIn(w way) session {
	b.t.Helper()
	db, query := b.engine.open("app", b.dialBy(w)), "SELECT CONNECTION_ID()"
	if b.o.postgresql {
		query = "SELECT pg_backend_pid()"
	}
	ctx, cancel := context.WithTimeout(b.t.Context(), b.patience())
	defer cancel()
	conn, err := db.Conn(ctx)
	b.must(err)
	b.t.Cleanup(func() { conn.Close(); db.Close() })
	id, err := ask(ctx, conn, b.patience(), query)
	b.must(err)
	return session{conn, id}
}

// insert sends a write, and returns once the server has had time to reach its commit.
func (b *cancelBed) insert(s session) (answer <-chan error) {
	b.row--
	statement, done := fmt.Sprintf("INSERT INTO orders VALUES (%d)", b.row), make(chan error, 1)
	go func() {
		_, err := s.ExecContext(b.t.Context(), statement)
		done <- err
	}()
	time.Sleep(20 * time.Millisecond)
	return done
}

// staysOpen fails if a write succeeds before the standby resumes, or gets no answer after that. An
// error is honest: on a busy machine the cancel may come before the commit.
func (b *cancelBed) staysOpen(what string, answer <-chan error, resume func()) {
	b.t.Helper()
	var err error
	select {
	case err = <-answer:
		if resume(); err == nil {
			b.t.Errorf("%s: the commit was reported as successful without the standby", what)
		}
	case <-time.After(time.Second):
		began := time.Now()
		resume()
		b.await(what+": the answer arrives", func() bool { return len(answer) > 0 })
		err = <-answer
		b.t.Logf("%s: answered %v after the standby resumed (error: %v)", what, time.Since(began), err)
	}
	b.await("the hold has ended", func() bool {
		s := b.databaseStatus(b.primary).Server
		return s != nil && !s.AnswersHeld && s.Waiting == 0
	})
}

func (b *cancelBed) freezeStandby() { b.signalServer(b.standby, syscall.SIGSTOP) }
func (b *cancelBed) thawStandby()   { b.signalServer(b.standby, syscall.SIGCONT) }

// cancelsAtOnce sends PostgreSQL's cancel request by another way than the session came.
func (b *cancelBed) cancelsAtOnce(w, cancelBy way) {
	s := b.logIn(w)
	var request []byte
	b.must(s.Raw(func(c any) (err error) {
		pg := c.(*stdlib.Conn).Conn().PgConn()
		request, err = (&pgproto3.CancelRequest{ProcessID: pg.PID(), SecretKey: pg.SecretKey()}).Encode(nil)
		return err
	}))
	conn, err := b.dialBy(cancelBy)(b.t.Context())
	b.must(err)
	defer conn.Close()
	b.freezeStandby()
	answer := b.insert(s)
	_, err = conn.Write(request)
	b.must(err)
	b.staysOpen(fmt.Sprint("cancel of ", w), answer, b.thawStandby)
}

// killsAtOnce cancels by a statement on a new connection, which the kernel can't recognise.
func (b *cancelBed) killsAtOnce(w way) {
	s, killer := b.logIn(w), b.engine.open("app", b.dialBy(w))
	defer killer.Close()
	kill := "KILL QUERY " + s.id
	if b.o.postgresql {
		kill = "SELECT pg_cancel_backend(" + s.id + ")"
	}
	b.freezeStandby()
	b.await("new connections are stopped", func() bool { return strings.Contains(b.rules(), "@new4_") })
	reader := b.logIn(w) // no statement may commit, so logins and reads go on
	reader.Close()
	answer := b.insert(s)
	go killer.ExecContext(b.t.Context(), kill)
	b.staysOpen(fmt.Sprint("kill of ", w), answer, b.thawStandby)
}

func (b *cancelBed) rules() string {
	out, err := b.RunOn(b.t.Context(), b.primary, "nft", "list", "ruleset")
	b.must(err)
	return out
}

func (b *cancelBed) awaitHold() {
	b.await("replies are held", func() bool { return strings.Contains(b.rules(), "chain hold_") })
}

// standbyReconnectsDuringHold also has an application on the standby's machine log in meanwhile.
func (b *cancelBed) standbyReconnectsDuringHold(w way) {
	s, late := b.logIn(w), b.engine.open("app", b.dialBy(w))
	defer late.Close()
	b.freezeStandby()
	answer, read := b.insert(s), make(chan error, 1)
	b.awaitHold()
	_, err := b.RunOn(b.t.Context(), b.standby, "ss", "--kill", "dport", "=", b.engine.port(),
		"and", "sport", "!=", b.portOf(s))
	b.must(err)
	go func() { read <- late.QueryRowContext(b.t.Context(), "SELECT 1").Scan(new(int)) }()
	b.staysOpen("reconnect", answer, func() {
		if len(read) > 0 {
			b.t.Errorf("an application on the standby's machine was answered during the hold (error: %v)", <-read)
			read <- nil
		}
		b.thawStandby()
	})
	b.must(<-read)
}

// portOf asks the server for a session's port.
func (b *cancelBed) portOf(s session) string {
	query := "SELECT SUBSTRING_INDEX(host, ':', -1) FROM information_schema.processlist WHERE id = "
	if b.o.postgresql {
		query = "SELECT client_port FROM pg_stat_activity WHERE pid = "
	}
	port, err := b.do(b.primary, query+s.id)
	b.must(err)
	return strings.TrimSpace(port)
}

func (b *cancelBed) shutdownAcknowledgesNothing(ways []way) {
	var sessions []session
	for _, w := range ways {
		sessions = append(sessions, b.logIn(w))
	}
	b.freezeStandby()
	var answers []<-chan error
	for _, s := range sessions {
		answers = append(answers, b.insert(s))
	}
	b.awaitHold()
	_, _ = b.do(b.primary, "SHUTDOWN") // the connection may end first
	time.Sleep(3 * time.Second)
	for i, answer := range answers {
		if len(answer) > 0 && <-answer == nil {
			b.t.Errorf("%v: the shutdown has acknowledged a commit that no standby has", ways[i])
		}
	}
	b.thawStandby()
	b.await("the hold has ended", func() bool { return !strings.Contains(b.rules(), "chain hold_") })
}

func (b *cancelBed) detachEndsTheScreen() {
	if rules := b.rules(); !strings.Contains(rules, "chain screen_") {
		b.t.Fatalf("the primary has no screen:\n%s", rules)
	}
	b.mustAsk(b.primary, "db", "detach", group, "--yes")
	b.await("the screen has ended", func() bool { return !strings.Contains(b.rules(), "chain screen_") })
}

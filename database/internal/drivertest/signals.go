package drivertest

import (
	"database/sql"
	"fmt"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/solevip/solevip/database"
	"github.com/solevip/solevip/database/dbstate"
)

// SignalSubject is a writable MariaDB or MySQL server with the table shop.orders and the user app.
type SignalSubject struct {
	// NewDriver returns a driver as a new process has it.
	NewDriver func() database.Driver
	// Client returns a pool of one connection.
	Client func(user string) *sql.DB
	// SetUnlogged has a driver turn its own session's log off and on.
	SetUnlogged func(database.Driver)
}

// SignalProbe plays clients, and checks what a driver reports of them.
type SignalProbe struct {
	SignalSubject
	Driver database.Driver
	Last   dbstate.Signals

	t *testing.T
}

var lastRow atomic.Int64

// NewSignalProbe takes the first reading, which must report nothing.
func NewSignalProbe(t *testing.T, s SignalSubject) *SignalProbe {
	p := &SignalProbe{SignalSubject: s, Driver: s.NewDriver(), t: t}
	p.Client = func(user string) *sql.DB { // a story that fails leaves no lock to the next one
		db := s.Client(user)
		t.Cleanup(func() { db.Close() })
		return db
	}
	p.Expect("the first reading", "")
	return p
}

// Read returns the words for what the next reading reports.
func (p *SignalProbe) Read() string {
	p.t.Helper()
	time.Sleep(settle)
	s, err := p.Driver.Signals(p.t.Context(), p.Last.Token)
	if err != nil {
		p.t.Fatal(err)
	}
	p.Last = s
	var words []string
	for i, is := range []bool{s.Restarted, s.Altered, s.Bypassed, s.Proved, s.Loader != ""} {
		if is {
			words = append(words, []string{"restarted", "altered", "bypassed", "proved", "loader"}[i])
		}
	}
	return strings.Join(words, " ")
}

// settle lets the server finish its accounts of a statement that it has answered.
const settle = 100 * time.Millisecond

// Expect fails unless the next reading reports one of the alternatives.
func (p *SignalProbe) Expect(after string, alternatives ...string) {
	p.t.Helper()
	got := p.Read()
	for _, want := range alternatives {
		if got == want {
			return
		}
	}
	p.t.Errorf("after %s: %q, want %q; the token is %s", after, got, alternatives, p.Last.Token)
}

// Do runs statements on a connection. In them, ROW stands for the insert of a new row.
func (p *SignalProbe) Do(db *sql.DB, statements ...string) {
	p.t.Helper()
	for _, text := range statements {
		if text == "ROW" {
			text = fmt.Sprintf("INSERT INTO shop.orders (id) VALUES (%d)", lastRow.Add(1))
		}
		if _, err := db.ExecContext(p.t.Context(), text); err != nil {
			p.t.Fatalf("%s: %v", text, err)
		}
	}
}

// Script runs statements as root, and waits until the server has ended the session.
func (p *SignalProbe) Script(statements ...string) {
	p.t.Helper()
	db := p.Client("root")
	p.Do(db, statements...)
	p.End(db)
}

// End closes a connection, and waits until the server has ended the session.
func (p *SignalProbe) End(db *sql.DB) {
	p.t.Helper()
	var id string
	if err := db.QueryRow("SELECT CONNECTION_ID()").Scan(&id); err != nil {
		p.t.Fatal(err)
	}
	db.Close()
	p.awaitSessions("id = "+id, 0)
}

func (p *SignalProbe) awaitSessions(condition string, want int) {
	p.t.Helper()
	db := p.Client("root")
	defer db.Close()
	for n, began := -1, time.Now(); n != want; time.Sleep(settle / 10) {
		if time.Since(began) > time.Minute {
			p.t.Fatalf("%d sessions have %s, want %d", n, condition, want)
		}
		query := "SELECT COUNT(*) FROM information_schema.processlist WHERE " + condition
		if err := db.QueryRowContext(p.t.Context(), query).Scan(&n); err != nil {
			p.t.Fatal(err)
		}
	}
}

// beganBy fails unless the last reading's events may have begun at a time.
func (p *SignalProbe) beganBy(what string, at time.Time) {
	p.t.Helper()
	if p.Last.Since > at.UnixMilli() {
		p.t.Errorf("%s began at %d, but is reported since %d", what, at.UnixMilli(), p.Last.Since)
	}
}

// RestartDaemon gives the last token to a new driver.
func (p *SignalProbe) RestartDaemon() { p.Driver = p.NewDriver() }

// SignalStories are what a server with performance_schema must report. They can share a server.
var SignalStories = []struct {
	Name string
	Play func(*SignalProbe)
}{
	{"a session that has ended", endedSession},
	{"a harmless SET", harmlessSet},
	{"solevip's own SETs", ownSets},
	{"a session that stays", lastingSession},
	{"a temporary table", temporaryTable},
	{"an application that logs in as root", rootApplication},
	{"a daemon that is down", absentDaemon},
	{"a long ALTER TABLE", LongAlter},
}

const logOff = "SET sql_log_bin = 0"

func endedSession(p *SignalProbe) {
	p.Script("CREATE PROCEDURE shop.hide() " + logOff)
	for _, statements := range [][]string{
		{logOff, "ROW"},
		{"/*!40101 SET @@SESSION.SQL_LOG_BIN= 0*/", "ROW", "SET sql_log_bin = 1"},
		{"SET NAMES utf8mb4, SESSION sql_log_bin = OFF", "CREATE TABLE shop.hidden (id INT)"},
		{"CALL shop.hide()", "ROW"},
		{"PREPARE s FROM '" + logOff + "'", "EXECUTE s", "ROW"},
		{logOff, "SET PASSWORD FOR app@localhost = ''"},
	} {
		began := time.Now()
		p.Script(statements...)
		p.Expect(fmt.Sprint(statements), "bypassed")
		p.beganBy("the write", began)
		p.Expect("a reading that has reported it", "")
	}
}

func harmlessSet(p *SignalProbe) {
	app := p.Client("app")
	p.Do(app, "ROW")
	if _, err := p.Driver.CommitHeartbeat(p.t.Context(), dbstate.Heartbeat{Data: "d", Number: 1}); err != nil {
		p.t.Fatal(err)
	}
	p.Script("SET LOCAL sql_log_bin = 0", "FLUSH ERROR LOGS", "SELECT COUNT(*) FROM shop.orders", "SHOW TABLES IN shop")
	p.Do(app, "ROW")
	p.Expect("a log rotation beside an application's writes and a heartbeat", "")
}

func ownSets(p *SignalProbe) {
	token := p.Last.Token
	p.Script("ROW")
	p.SetUnlogged(p.Driver)
	p.Expect("the daemon's SETs", "")
	p.SetUnlogged(p.NewDriver())
	p.Expect("the SETs of a command", "")
	if p.Last.Token != token {
		p.t.Errorf("the token has changed from %s to %s", token, p.Last.Token)
	}
	p.Script(logOff, "ROW")
	p.SetUnlogged(p.Driver)
	p.Expect("a client's SET just before the daemon's", "bypassed")
}

func lastingSession(p *SignalProbe) {
	db := p.Client("root")
	p.Do(db, logOff)
	p.Expect("a SET alone", "")
	p.Do(db, "SELECT COUNT(*) FROM shop.orders")
	p.Expect("a read", "")
	began := time.Now()
	p.Do(db, "ROW")
	p.Expect("its first write", "bypassed proved loader")
	p.Expect("a pause", "loader")
	p.Do(db, "BEGIN", "ROW")
	p.Expect("a write in a transaction", "bypassed proved loader")
	p.Do(db, "COMMIT")
	p.Expect("the commit", "bypassed loader", "bypassed proved loader")
	p.beganBy("the load", began)
	p.Expect("another pause", "loader")
	p.End(db)
	p.Expect("its end", "bypassed")
	p.Expect("a reading that has reported it", "")
}

func temporaryTable(p *SignalProbe) {
	db := p.Client("root")
	p.Do(db, logOff, "CREATE TEMPORARY TABLE shop.scratch (id INT) ENGINE = InnoDB")
	p.Read()
	p.Do(db, "INSERT INTO shop.scratch VALUES (1)")
	p.Expect("a write to it", "bypassed loader")
	p.End(db)
	p.Read()
}

func rootApplication(p *SignalProbe) {
	pool := []*sql.DB{p.Client("root"), p.Client("root")}
	work := func() {
		for range 6 {
			p.Do(pool[0], "SET autocommit = 1", "BEGIN", "ROW", "COMMIT")
			p.Do(pool[1], "SET autocommit = 1", "BEGIN", "SELECT COUNT(*) FROM shop.orders", "COMMIT")
		}
	}
	work()
	p.Expect("its writes", "")
	work()
	p.Script(logOff)
	p.Expect("another session's SET", "bypassed", "bypassed loader")
	for range 3 {
		work()
		p.Expect("its later writes", "", "loader")
	}
	if p.Last.Loader != "" {
		p.t.Errorf("session %s of the pool is a loader", p.Last.Loader)
	}
	p.End(pool[0])
	p.End(pool[1])
	p.Read()
}

func absentDaemon(p *SignalProbe) {
	token := p.Last.Token
	p.RestartDaemon()
	if p.Expect("a restart of the daemon", ""); p.Last.Token != token {
		p.t.Errorf("the token has changed from %s to %s", token, p.Last.Token)
	}
	began := time.Now()
	p.Script(logOff, "ROW", "SET sql_log_bin = 1", "ALTER TABLE shop.orders COMMENT 'x'")
	p.RestartDaemon()
	p.SetUnlogged(p.Driver)
	p.Expect("a load while the daemon was down", "altered bypassed")
	p.beganBy("the load", began)

	db := p.Client("root")
	p.Do(db, logOff)
	p.Read()
	p.Do(db, "ROW")
	p.End(db)
	p.RestartDaemon()
	p.Expect("a write of a session that was already there", "bypassed")
}

// LongAlter is the story of a statement that waits for a lock, also across a restart of the daemon.
func LongAlter(p *SignalProbe) {
	reader, migration := p.Client("app"), p.Client("app")
	p.Do(reader, "BEGIN", "SELECT COUNT(*) FROM shop.orders")
	began, ended := time.Now(), make(chan error)
	go func() {
		_, err := migration.Exec("/* " + strings.Repeat("a migration ", 20) + "*/ ALTER TABLE shop.orders ADD n INT")
		ended <- err
	}()
	p.awaitSessions("state = 'Waiting for table metadata lock'", 1)
	p.Expect("its start", "")
	p.RestartDaemon()
	p.Expect("a restart of the daemon", "")
	p.Do(reader, "COMMIT")
	if err := <-ended; err != nil {
		p.t.Fatal(err)
	}
	p.Expect("its end", "altered")
	p.beganBy("the statement", began)
	p.Expect("a reading that has reported it", "")
}

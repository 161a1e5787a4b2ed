package mysqllogins

import (
	"errors"
	"io"
	"time"

	"github.com/go-sql-driver/mysql"

	"github.com/solevip/solevip/database/dbstate"
)

// refusedWith fails unless a login with the right password ends in one of the server's errors.
func (s *Server) refusedWith(user string, number uint16) {
	s.t.Helper()
	_, err := s.logIn(appClient(user), "right")
	if e, is := errors.AsType[*mysql.MySQLError](err); !is || e.Number != number {
		s.t.Fatalf("the login of %s ends with %v, want error %d", user, err, number)
	}
}

// getBlocked demotes the server, and has it block the account guessed, the account limited and the host.
func (s *Server) getBlocked() {
	s.t.Helper()
	if err := s.Demote(s.t.Context(), false); err != nil {
		s.t.Fatal(err)
	}
	for range 2 {
		_, _ = s.logIn(appClient("guessed"), "wrong") // the next logins show the effect
		_, _ = s.logIn(appClient("limited"), "right")
	}
	s.refusedWith("guessed", map[bool]uint16{true: 4150, false: 3955}[s.IsMariaDB])
	s.refusedWith("limited", 1226)
	for range 5 {
		conn, err := s.dial(s.t.Context(), "", "")
		if err != nil {
			s.t.Fatal(err)
		}
		_ = conn.(interface{ CloseWrite() error }).CloseWrite()
		_, _ = io.Copy(io.Discard, conn) // until the server has counted the error
		conn.Close()
	}
	s.refusedWith("limited", 1129)
}

// awaitLogin allows for a busy machine, on which a promotion returns before it has lifted the blocks.
func (s *Server) awaitLogin(user string) {
	s.t.Helper()
	for deadline := time.Now().Add(time.Minute); ; time.Sleep(50 * time.Millisecond) {
		if _, err := s.logIn(appClient(user), "right"); err == nil {
			return
		} else if time.Now().After(deadline) {
			s.t.Fatalf("after the promotion, the login of %s ends with %v", user, err)
		}
	}
}

func (s *Server) readSignals(token string) dbstate.Signals {
	s.t.Helper()
	time.Sleep(100 * time.Millisecond) // the server counts a statement after it has answered
	signals, err := s.Signals(s.t.Context(), token)
	if err != nil {
		s.t.Fatal(err)
	}
	return signals
}

func (s *Server) promote() {
	s.t.Helper()
	began := time.Now()
	if err := s.Promote(s.t.Context(), false); err != nil {
		s.t.Fatal(err)
	}
	s.t.Logf("the promotion took %v", time.Since(began))
}

// promotionLiftsBlocks also checks that this logs nothing, is no signal, and leaves a locked account locked.
func (s *Server) promotionLiftsBlocks() {
	position, limit, backup := "SELECT @@gtid_binlog_pos", "", "BACKUP STAGE START"
	if s.IsMariaDB {
		s.do("SET GLOBAL max_password_errors = 2")
	} else {
		position, limit = "SELECT @@gtid_executed", " FAILED_LOGIN_ATTEMPTS 2 PASSWORD_LOCK_TIME 1"
		backup = "LOCK INSTANCE FOR BACKUP"
	}
	s.do("SET GLOBAL max_connect_errors = 3", "CREATE USER guessed IDENTIFIED BY 'right'"+limit,
		"CREATE USER limited IDENTIFIED BY 'right' WITH MAX_CONNECTIONS_PER_HOUR 2",
		"CREATE USER retired IDENTIFIED BY 'right'"+limit+" ACCOUNT LOCK")
	s.getBlocked()
	logged, before := s.get(position), s.readSignals("")
	s.promote()
	s.awaitLogin("limited")
	s.awaitLogin("guessed")
	s.refusedWith("retired", map[bool]uint16{true: 4151, false: 3118}[s.IsMariaDB])
	if after := s.readSignals(before.Token); after.Bypassed || after.Altered {
		s.t.Errorf("the promotion counts as a signal: %+v", after)
	}
	if s.get(position) != logged {
		s.t.Errorf("the promotion has written to the binary log: %s, then %s", logged, s.get(position))
	}

	s.getBlocked()
	holder := s.Client("root")
	if _, err := holder.ExecContext(s.t.Context(), backup); err != nil {
		s.t.Fatal(err)
	}
	s.promote()
	s.awaitLogin("limited")
	time.Sleep(1500 * time.Millisecond) // the first attempt gives up after a second
	holder.Close()
	s.awaitLogin("guessed")
}

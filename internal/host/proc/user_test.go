package proc

import (
	"context"
	"errors"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/solevip/solevip/test/kit/need"
	"github.com/solevip/solevip/test/kit/tier"
)

func TestProgramRunsAsItsUser(t *testing.T) {
	need.OtherUsers(t)
	rows := []struct{ user, uid, gid string }{
		{"nobody", "65534", "65534"},
		{"nobody:daemon", "65534", "1"},
		{"nobody?", "65534", "65534"},
	}
	for _, row := range rows {
		u, err := LookUpUser(row.user)
		if err != nil {
			t.Fatal(err)
		}
		out, err := Run(t.Context(), Command{Path: "/bin/sh", Args: []string{"-c", "id -u; id -g; id -G; grep -c CapEff:.0000000000000000 /proc/self/status"}, User: u, Env: Env()})
		if err != nil {
			t.Fatal(err)
		}
		lines := strings.Fields(string(out.Output))
		if len(lines) < 4 || lines[0] != row.uid || lines[1] != row.gid || lines[len(lines)-1] != "1" {
			t.Errorf("as %s: got %q, want uid %s, gid %s and no capability", row.user, out.Output, row.uid, row.gid)
		}
		if strings.Contains(" "+strings.Join(lines[2:len(lines)-1], " ")+" ", " 0 ") {
			t.Errorf("as %s: root's group is kept: %q", row.user, out.Output)
		}
	}
}

func TestProgramOfAnotherUserIsKilledInTime(t *testing.T) {
	need.OtherUsers(t)
	u, err := LookUpUser("nobody")
	if err != nil {
		t.Fatal(err)
	}
	began := time.Now()
	_, err = Run(t.Context(), Command{Path: "/bin/sleep", Args: []string{"1000"}, User: u, Env: Env(), Timeout: 100 * time.Millisecond})
	if err == nil || !strings.Contains(err.Error(), context.DeadlineExceeded.Error()) || time.Since(began) > tier.Limit(10*time.Second) {
		t.Errorf("after %v: %v", time.Since(began), err)
	}
}

func TestAnOptionalUserThatDoesNotExistIsTheDaemons(t *testing.T) {
	if u, err := LookUpUser("no-such-user?"); err != nil || u.named {
		t.Errorf("got %+v, %v", u, err)
	}
}

func TestUserThatDoesNotExist(t *testing.T) {
	for text, says := range map[string]string{"no-such-user": `no user "no-such-user"`, "root:no-such-group": `no group "no-such-group"`, "": `no user ""`} {
		if _, err := LookUpUser(text); err == nil || !strings.Contains(err.Error(), says) {
			t.Errorf("%q: %v, want %q in it", text, err, says)
		}
	}
}

func TestOwnUserNeedsNoRight(t *testing.T) {
	if _, err := Run(t.Context(), Command{Path: "/bin/true", User: User{named: true, uid: uint32(os.Geteuid()), gid: uint32(os.Getegid())}, Env: Env()}); err != nil {
		t.Error(err)
	}
}

func TestAProgramThatItsUserCannotReachSaysSo(t *testing.T) {
	need.OtherUsers(t)
	u, err := LookUpUser("nobody")
	dir := t.TempDir()
	if err := errors.Join(err, os.Chmod(dir, 0o750)); err != nil {
		t.Fatal(err)
	}
	_, err = Run(t.Context(), Command{Path: write(t, dir+"/p", 0o755), User: u})
	if !errors.Is(err, os.ErrPermission) || !strings.Contains(err.Error(), "user nobody may not run it, or not enter a directory") {
		t.Error(err)
	}
}

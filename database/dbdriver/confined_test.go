package dbdriver

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/solevip/solevip/database"
	"github.com/solevip/solevip/database/locate"
	"github.com/solevip/solevip/internal/problem"
	"github.com/solevip/solevip/test/kit/need"
)

const nobody = 65534 // the server's user

// site is a stopped server whose user owns the directory above its data, and a folder of root's.
type site struct {
	t                      *testing.T
	kind                   string
	top, home, data, roots string
}

func must(t *testing.T, errs ...error) {
	t.Helper()
	if err := errors.Join(errs...); err != nil {
		t.Fatal(err)
	}
}

func forEachKind(t *testing.T, test func(t *testing.T, s site)) {
	need.OtherUsers(t)
	for kind := range constructors {
		t.Run(kind, func(t *testing.T) {
			top, err := os.MkdirTemp("", "site") // the path of a socket must be short
			must(t, err)
			t.Cleanup(func() { os.RemoveAll(top) })
			s := site{t, kind, top, top + "/home", top + "/home/data", top + "/roots"}
			must(t, os.Chmod(top, 0o755), os.MkdirAll(s.data, 0o755),
				os.Chown(s.home, nobody, nobody), os.Chown(s.data, nobody, nobody),
				os.WriteFile(top+"/control", []byte("#!/bin/sh\nexit 1\n"), 0o755))
			// These are the leftovers of an interrupted rebuild, which a start clears away.
			must(t, os.MkdirAll(s.roots+"/.solevip-new", 0o755), os.WriteFile(s.roots+"/.solevip-new/file", nil, 0o644),
				os.WriteFile(s.roots+"/file", []byte("root's"), 0o644))
			test(t, s)
		})
	}
}

func (s site) open() (database.Driver, error) {
	at := locate.Place{Unit: "solevip-test.service", Data: s.data, Socket: s.home + "/socket", Port: 1}
	if s.kind == "postgresql" {
		at.Socket = s.home
	}
	d, err := New(s.kind, Options{Place: at, Control: s.top + "/control"})
	if err == nil {
		s.t.Cleanup(d.Stop)
	}
	return d, err
}

func (s site) driver() database.Driver {
	d, err := s.open()
	must(s.t, err)
	return d
}

// use runs the operations that touch a stopped server's files, and returns the error of the start.
func (s site) use(d database.Driver) error {
	ctx, cancel := context.WithTimeout(s.t.Context(), time.Minute)
	defer cancel()
	d.Check(ctx)
	_ = d.Kill(ctx)
	_ = d.Replace(ctx, strings.NewReader(""))
	return d.Start(ctx, database.Replica)
}

// unchanged returns a function that fails if anything below a directory has changed since.
func (s site) unchanged(dir string) func() {
	list := func() map[string]string {
		all := map[string]string{}
		must(s.t, filepath.Walk(dir, func(path string, info fs.FileInfo, err error) error {
			if err == nil {
				all[path] = fmt.Sprint(info.Mode(), info.Size(), info.ModTime(), info.Sys().(*syscall.Stat_t).Uid)
			}
			return err
		}))
		return all
	}
	before := list()
	return func() {
		s.t.Helper()
		if after := list(); !maps.Equal(before, after) {
			s.t.Errorf("root's folder has changed:\nbefore: %v\nafter:  %v", before, after)
		}
	}
}

func (s site) link(target, path string) {
	must(s.t, os.Symlink(target, path), os.Lchown(path, nobody, nobody))
}

func (s site) refused(err error) {
	s.t.Helper()
	if p, is := errors.AsType[problem.Problem](err); !is || p.Code != problem.PathExposed {
		s.t.Errorf("the error doesn't name the cause: %v", err)
	}
}

// replacements put a folder of root's in the place of the data directory, and return that folder.
var replacements = map[string]func(s site) string{
	"a link": func(s site) string {
		must(s.t, os.Remove(s.data))
		s.link(s.roots, s.data)
		return s.roots
	},
	"a renamed folder": func(s site) string {
		must(s.t, os.Remove(s.data), os.Rename(s.roots, s.data))
		return s.data
	},
	"a link above the data": func(s site) string {
		must(s.t, os.Mkdir(s.top+"/other", 0o755), os.Rename(s.roots, s.top+"/other/data"), os.RemoveAll(s.home),
			os.Chown(s.top, nobody, nobody))
		s.link(s.top+"/other", s.home)
		return s.top + "/other"
	},
}

func TestAReplacedDataDirectoryIsRefused(t *testing.T) {
	for name, replace := range replacements {
		t.Run(name+" while the daemon runs", func(t *testing.T) {
			forEachKind(t, func(t *testing.T, s site) {
				d := s.driver()
				defer s.unchanged(replace(s))()
				s.refused(s.use(d))
				_, err := d.CheckReplace(t.Context())
				s.refused(err)
			})
		})
		t.Run(name+" before the daemon starts", func(t *testing.T) {
			forEachKind(t, func(t *testing.T, s site) {
				defer s.unchanged(replace(s))()
				at := locate.Place{Unit: "solevip-test.service", Data: s.data, Socket: s.home + "/socket", Port: 1}
				_, err := New(s.kind, Options{Place: at})
				s.refused(err)
			})
		})
	}
}

func TestAnotherOwnerOfTheDataIsRefused(t *testing.T) {
	forEachKind(t, func(t *testing.T, s site) {
		d := s.driver()
		must(t, os.Remove(s.data), os.Rename(s.roots, s.data), os.Chown(s.data, 1, 1))
		defer s.unchanged(s.data)()
		s.refused(s.use(d))
	})
}

func TestTheAdministratorsLinkIsFollowed(t *testing.T) {
	forEachKind(t, func(t *testing.T, s site) {
		must(t, os.Remove(s.data), os.Chown(s.roots, nobody, nobody), os.Symlink(s.roots, s.data))
		if _, refused := errors.AsType[problem.Problem](s.use(s.driver())); refused {
			t.Error("the data directory was refused")
		}
		if _, err := os.Stat(s.roots + "/.solevip-new"); err == nil {
			t.Error("the start left the files of an interrupted rebuild")
		}
	})
}

func TestNoPipeBlocksADriver(t *testing.T) {
	forEachKind(t, func(t *testing.T, s site) {
		for _, name := range strings.Fields(`.solevip-leaving .solevip-keep .solevip-spaces postmaster.pid
			PG_VERSION pg_tblspc solevip.json solevip.logs solevip-log-index mysqld-auto.cnf
			../.solevip-data.account`) {
			must(t, syscall.Mkfifo(filepath.Join(s.data, name), 0o666))
		}
		d, done := s.driver(), make(chan error, 1)
		go func() { done <- s.use(d) }()
		select {
		case <-done:
		case <-time.After(2 * time.Minute):
			t.Fatal("the driver waits for a pipe")
		}
	})
}

// TestListen is root's other service in the next test.
func TestListen(t *testing.T) {
	socket := os.Getenv("SOLEVIP_TEST_SOCKET")
	if socket == "" {
		return
	}
	on, err := net.Listen("unix", socket)
	must(t, err)
	must(t, os.Chmod(socket, 0o777))
	fmt.Println()
	for {
		conn, err := on.Accept()
		must(t, err)
		conn.Close()
	}
}

// TestRootsProcessGetsNoSignal names such a process in the pid file, and links the socket to its
// own.
func TestRootsProcessGetsNoSignal(t *testing.T) {
	forEachKind(t, func(t *testing.T, s site) {
		self, err1 := os.Executable()
		other := exec.Command(self, "-test.run=^TestListen$")
		other.Dir, other.Env = s.data, []string{"SOLEVIP_TEST_SOCKET=" + s.roots + "/socket"}
		ready, err2 := other.StdoutPipe()
		must(t, err1, err2, other.Start())
		_, err := ready.Read(make([]byte, 1))
		pid := fmt.Appendln(nil, other.Process.Pid)
		if err = errors.Join(err, os.WriteFile(s.data+"/postmaster.pid", pid, 0o644)); err != nil {
			t.Error(err)
		}
		s.link(s.roots+"/socket", s.home+"/socket")
		_ = s.driver().Kill(t.Context())
		_ = other.Process.Signal(syscall.SIGTERM)
		_ = other.Wait()
		if got := other.ProcessState.Sys().(syscall.WaitStatus).Signal(); got != syscall.SIGTERM {
			t.Errorf("root's process ended with %v", got)
		}
	})
}

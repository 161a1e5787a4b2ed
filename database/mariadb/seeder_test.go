package mariadb

import (
	"bytes"
	"context"
	"errors"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/solevip/solevip/database"
	"github.com/solevip/solevip/database/dbstate"
	"github.com/solevip/solevip/database/local"
	"github.com/solevip/solevip/test/kit/need"
	"github.com/solevip/solevip/test/kit/tier"
)

// copyTo has one server replaced by a copy of another, through a pipe that may be cut after so many
// bytes.
func (n *node) copyTo(to *node, cut int64) error {
	r, w := io.Pipe()
	sent := make(chan error, 1)
	go func() {
		var out io.Writer = w
		if cut > 0 {
			out = &cutting{w, cut}
		}
		err := n.Send(n.ctx(), out)
		w.Close() // as a connection that ends, without a reason
		sent <- err
	}()
	err := to.Replace(to.ctx(), r)
	r.Close()
	return errors.Join(err, <-sent)
}

type cutting struct {
	to   io.Writer
	left int64
}

func (c *cutting) Write(b []byte) (int, error) {
	if c.left -= int64(len(b)); c.left < 0 {
		return 0, errors.New("cut off")
	}
	return c.to.Write(b)
}

// pausedServer is a server whose stopped process goes on when it has missed a look.
type pausedServer struct {
	*Server
	stopped local.Process
}

func (s pausedServer) Check(ctx context.Context) dbstate.State {
	defer s.stopped.Signal(syscall.SIGCONT)
	return s.Server.Check(ctx)
}

// TestCopy: under load, a server with other data gets a copy, and becomes the partner.
func TestCopy(t *testing.T) {
	tier.Lab(t)
	need.Programs(t, "mariadb-backup")
	t.Parallel()
	logs := t.TempDir()
	a, b := newNode(t, "a", 1), newNode(t, "b", 2, "--log-bin="+logs+"/bin")
	must(t, a.Start(a.ctx(), database.Primary))
	must(t, a.Promote(a.ctx(), false))
	orders := a.shop(3)
	orders.more(100)
	must(t, b.Start(b.ctx(), database.Primary))
	b.do("INSERT INTO shop.orders VALUES (1000000, 'old')", "CREATE DATABASE other", "CREATE TABLE other.t (id INT PRIMARY KEY)")
	must(t, os.WriteFile(b.dir+"/data/server.pem", []byte("its own"), 0o600))

	for _, cut := range []int64{100, 12 << 20} {
		if err := a.copyTo(b, cut); err == nil || !strings.Contains(err.Error(), "was interrupted") && cut > 200 {
			t.Errorf("a copy of %d bytes: %v", cut, err)
		}
		if b.get("SELECT who FROM shop.orders WHERE id = 1000000") != "old" {
			t.Fatalf("the old data are gone after a copy of %d bytes", cut)
		}
	}
	if left, _ := filepath.Glob(b.dir + "/data/.solevip*"); left != nil {
		t.Errorf("broken copies stay: %v", left)
	}
	if err := a.copyTo(a, 0); err == nil || !strings.Contains(err.Error(), "is writable") {
		t.Errorf("the primary's data are replaced: %v", err)
	}
	// Server.Replace first waits for a session, which would hide the missed look.
	receive := func() error { return errors.New("it takes a copy") }
	if err := a.host.Rebuilder.Replace(a.ctx(), pausedServer{a.Server, a.hang()}, a.probe.data.exchange(), receive); err == nil || !strings.Contains(err.Error(), "is writable") {
		t.Errorf("the data of a primary that misses a look are replaced: %v", err)
	}

	must(t, os.WriteFile(a.dir+"/data/mysql_upgrade_info", []byte("10.6.1-MariaDB"), 0o644))
	must(t, a.copyTo(b, 0))
	if text, err := os.ReadFile(b.dir + "/data/mysql_upgrade_info"); string(text) != "10.6.1-MariaDB" {
		t.Errorf("the version of its data: %q, %v", text, err)
	}
	if state := b.check(); !state.Up || state.Writable {
		t.Errorf("%+v", state)
	}
	orders.more(100)
	must(t, b.Follow(b.ctx(), a.peer, true))
	must(t, a.EnableSync(a.ctx(), b.peer))
	orders.more(100)
	must(t, a.Kill(a.ctx()))
	_, err := b.CatchUp(b.ctx())
	must(t, err)
	must(t, b.Promote(b.ctx(), false))
	b.has(orders)
	if b.get("SELECT @@server_id") != "2" || b.get("SELECT COUNT(*) FROM shop.orders WHERE who = 'old'") != "0" {
		t.Error("it isn't the copy, or not itself any more")
	}
	if text, err := os.ReadFile(b.dir + "/data/server.pem"); string(text) != "its own" {
		t.Errorf("its certificate: %q, %v", text, err)
	}
	if left, _ := filepath.Glob(b.dir + "/data/*solevip-*"); left != nil {
		t.Errorf("the old data stay: %v", left)
	}
	must(t, a.Start(a.ctx(), database.Replica))
	must(t, a.Follow(a.ctx(), b.peer, true))

	old, _ := filepath.Glob(logs + "/*-extra-*/bin.*")
	if out, err := exec.Command("mariadb-binlog", append([]string{"--no-defaults"}, old...)...).Output(); !strings.Contains(string(out), "(1000000, 'old')") {
		t.Errorf("the old logs %v lack the old row: %v", old, err)
	}

	t.Log("a server starts with the old data that were kept")
	data, err := filepath.EvalSymlinks(b.o.Data)
	must(t, err)
	kept, _ := filepath.Glob(data + "-extra-*")
	if len(kept) != 1 || !strings.Contains(text(b.check()), kept[0]) {
		t.Fatalf("kept: %v; the status says: %s", kept, text(b.check()))
	}
	must(t, os.Mkdir(data+"/"+b.probe.data.exchange().Hidden+"solevip-extra-1", 0o700)) // as in a mount point
	if name := b.get("SHOW DATABASES LIKE '%extra%'"); name != "" {
		t.Errorf("old data inside the data directory are the database %s", name)
	}
	must(t, b.Kill(b.ctx()))
	must(t, errors.Join(os.RemoveAll(data), os.Rename(kept[0], data)))
	must(t, b.Start(b.ctx(), database.Primary))
	if b.get("SELECT who FROM shop.orders WHERE id = 1000000") != "old" {
		t.Error("the old row is gone")
	}
}

// TestCopyWithFilesElsewhere: the writer may have files outside its data directory. The receiver
// must not, because its old ones would be taken for the copy's.
func TestCopyWithFilesElsewhere(t *testing.T) {
	tier.Lab(t)
	need.Programs(t, "mariadb-backup")
	t.Parallel()
	disk := t.TempDir()
	a, b := newNode(t, "a", 1, "--innodb-data-home-dir="+disk), newNode(t, "b", 2)
	must(t, exec.Command("mv", a.dir+"/data/ibdata1", disk).Run())
	must(t, errors.Join(a.Start(a.ctx(), database.Replica), b.Start(b.ctx(), database.Replica)))
	if err := b.copyTo(a, 0); err == nil || !strings.Contains(err.Error(), "innodb_data_home_dir is") {
		t.Errorf("a copy beside an old system tablespace: %v", err)
	}
	fill := func(table string) {
		a.do("CREATE TABLE shop."+table+" (id INT PRIMARY KEY) DATA DIRECTORY = '"+disk+"'", "INSERT INTO shop."+table+" VALUES (7)")
	}
	fill("far_old")
	must(t, a.host.Stop(a.ctx()))
	must(t, a.Start(a.ctx(), database.Primary))
	fill("far_new") // only the log has it yet
	b.do("DROP DATABASE shop")
	must(t, a.copyTo(b, 0))
	if kept := b.probe.data.exchange().Kept(); kept != nil {
		t.Errorf("an empty server's data were kept: %v", kept)
	}
	links, _ := filepath.Glob(b.dir + "/data/shop/*.isl") // they would lead to the other server's files
	if got := b.get("SELECT id FROM shop.far_old JOIN shop.far_new USING (id)"); got != "7" || links != nil {
		t.Errorf("the tables from another disk have %q, with the links %v", got, links)
	}
}

// With alone_after: never, commits wait before there is a partner.
func TestACopyDoesNotWaitForAHeartbeat(t *testing.T) {
	tier.Lab(t)
	need.Programs(t, "mariadb-backup")
	t.Parallel()
	a := newNode(t, "a", 1)
	must(t, a.Start(a.ctx(), database.Primary))
	must(t, a.Promote(a.ctx(), false))
	a.heartbeat(1)
	must(t, a.Promote(a.ctx(), true))
	ended := make(chan error, 1)
	go func() {
		_, err := a.CommitHeartbeat(a.ctx(), dbstate.Heartbeat{Data: "shop", Number: 2})
		ended <- err
	}()
	a.await("the heartbeat waits", func() bool { return a.check().Waiting > 0 })
	must(t, a.Send(a.ctx(), io.Discard))
	if err := <-ended; !errors.Is(err, database.ErrUnconfirmed) {
		t.Errorf("the heartbeat ended with %v", err)
	}
}

// unprivileged has a server that is yet to start run as another user than root.
func (n *node) unprivileged() {
	control, err := os.ReadFile(n.dir + "/control")
	must(n.t, err)
	data, err := filepath.EvalSymlinks(n.dir + "/data")
	must(n.t, err)
	must(n.t, writeProgram(n.dir+"/control", bytes.Replace(control, []byte("--user=root"), []byte("--user=nobody"), 1)))
	must(n.t, errors.Join(os.Mkdir(n.dir+"/tmp", 0o700), os.Chmod(n.dir, 0o1777), os.Chmod(filepath.Dir(data), 0o755)))
	must(n.t, exec.Command("chown", "-R", "nobody:", data, n.dir+"/tmp").Run())
}

func TestACopyHasNoFileOfRoots(t *testing.T) {
	tier.Lab(t)
	need.Programs(t, "mariadb-backup")
	t.Parallel()
	a, b := newNode(t, "a", 1), newNode(t, "b", 2)
	a.unprivileged()
	// These are root's on a disk of its own, and after a package's upgrade.
	must(t, errors.Join(os.Mkdir(a.dir+"/data/lost+found", 0o700), os.RemoveAll(a.dir+"/data/mysql_upgrade_info"),
		os.WriteFile(a.dir+"/data/mysql_upgrade_info", []byte("10.11.0-MariaDB"), 0o600), os.WriteFile(a.dir+"/data/debian-10.11.flag", nil, 0o600)))
	must(t, a.Start(a.ctx(), database.Primary))
	must(t, a.Promote(a.ctx(), false))
	a.do("INSERT INTO shop.orders VALUES (1, 'copied')")
	must(t, a.copyTo(b, 0))

	const secret = "only root may read this"
	must(t, errors.Join(os.WriteFile(a.dir+"/roots", []byte(secret), 0o600), os.Symlink(a.dir+"/roots", a.dir+"/data/shop/linked.frm")))
	var sent bytes.Buffer
	if err := a.Send(a.ctx(), &sent); bytes.Contains(sent.Bytes(), []byte(secret)) || err == nil || !strings.Contains(err.Error(), "linked.frm") {
		t.Errorf("with a link to a file of root's: %v", err)
	}
}

// The first backup of a new copy may come before solevip has told the server what its data hold.
func TestANewCopyWaitsForABackup(t *testing.T) {
	tier.Lab(t)
	t.Parallel()
	a := newNode(t, "a", 1)
	must(t, a.Start(a.ctx(), database.Replica))
	must(t, os.WriteFile(filepath.Join(a.o.Data, originFile), []byte(`{"State": "0-2-70", "At": "0-2-70"}`), 0o600))
	backup, err := a.session(a.ctx())
	must(t, err)
	defer backup.Close()
	must(t, backup.Do(a.ctx(), "BACKUP STAGE START", "BACKUP STAGE BLOCK_COMMIT"))
	started := make(chan error, 1)
	go func() { started <- a.Start(a.ctx(), database.Replica) }()
	time.Sleep(2 * time.Second) // longer than a statement waits for a lock
	must(t, backup.Exec(a.ctx(), "BACKUP STAGE END"))
	must(t, <-started)
	if at := a.get("SELECT @@gtid_slave_pos"); at != "0-2-70" {
		t.Errorf("the copy is at %q", at)
	}
}

// After a change of server_id, mariadb-backup reports no position until the next write.
func TestCopyOfAnIdleServerWithANewID(t *testing.T) {
	tier.Lab(t)
	t.Parallel()
	a, b := newNode(t, "a", 1), newNode(t, "b", 2)
	must(t, a.Start(a.ctx(), database.Primary))
	must(t, a.Promote(a.ctx(), false))
	a.do("INSERT INTO shop.orders VALUES (1, 'before')", "SET GLOBAL server_id = 11")
	must(t, b.Start(b.ctx(), database.Replica))

	must(t, a.copyTo(b, 0))
	if got, want := b.get("SELECT @@gtid_slave_pos"), a.get("SELECT @@gtid_binlog_pos"); got != want {
		t.Fatalf("the copy ends at %q, and its source at %q", got, want)
	}
	must(t, b.Follow(b.ctx(), a.peer, true))
	must(t, a.EnableSync(a.ctx(), b.peer))
	a.do("INSERT INTO shop.orders VALUES (2, 'after')")
	b.await("it has both rows", func() bool { return b.get("SELECT COUNT(*) FROM shop.orders") == "2" })
}

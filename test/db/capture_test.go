package db_test

import (
	"bytes"
	"context"
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/solevip/solevip/test/kit/lab"
	"github.com/solevip/solevip/test/kit/need"
	"github.com/solevip/solevip/test/kit/tier"
)

// What must not be readable between the members.
const (
	cardPrefix      = "CARD-4111-1111-"
	payrollUser     = "payroll_clerk"
	payrollPassword = "Payroll-secret-7"
)

// TestCapture records all packets between the members of a cluster on its defaults: during db init,
// writes, a new account, a switchover and a rebuild. They must show no row and no password.
func TestCapture(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	_, err := exec.LookPath("tcpdump")
	need.Available(t, err)
	playOn(t, 0, onAll, recorded{}, scenario{name: "nothing is readable", befall: nothingIsReadable})
}

// recorded is solevip, with a recording that begins before db init.
type recorded struct{ builtIn }

func (recorded) pair(b *bed) error {
	if err := b.startServers(); err != nil {
		return err
	}
	b.mustDo(members[0], "CREATE TABLE shop.cards (number varchar(64) PRIMARY KEY)", insertCard("before-init"),
		"GRANT SELECT ON shop.cards TO app")
	recordings.Store(b, b.record("cluster"))
	return b.initAll()
}

var recordings sync.Map // a *recording for each *bed

func insertCard(name string) string {
	return "INSERT INTO shop.cards VALUES ('" + cardPrefix + name + "')"
}

func nothingIsReadable(b *bed, primary, standby string) {
	create := "CREATE USER " + payrollUser + " IDENTIFIED BY '" + payrollPassword + "'"
	if b.isPostgreSQL() {
		create = "CREATE USER " + payrollUser + " PASSWORD '" + payrollPassword + "'"
	}
	b.mustDo(primary, insertCard("replicated"), create)
	b.switchover(standby)
	b.takenBy(standby)
	b.mustDo(standby, insertCard("after-switchover"))
	b.rejoins(primary, standby)
	b.rebuild(primary)
	b.must(b.by.paired(b))
	b.mustDo(standby, insertCard("after-rebuild"))
	b.answers(primary, "SELECT count(*) FROM shop.cards", "4")

	// PostgreSQL logs a verifier in place of a password. The user's name stands beside it.
	secrets := []string{cardPrefix, payrollUser, payrollPassword, b.password(primary)}
	whole, _ := recordings.LoadAndDelete(b)
	packets := whole.(*recording).stop()
	if len(packets) < 2*megabyte { // the two base backups are larger
		b.t.Errorf("the recording has only %d bytes", len(packets))
	}
	if found := readable(packets, secrets); len(found) > 0 {
		b.t.Errorf("the network between the members shows %q", found)
	}

	control := b.record("control")
	b.readInPlainText(primary, standby, secrets[1:])
	if found := readable(control.stop(), secrets); !slices.Equal(found, secrets) {
		b.t.Errorf("of a session without TLS the recording shows only %q", found)
	}
}

// readInPlainText has a client on one member read a card from another, and send it some texts.
func (b *bed) readInPlainText(from, node string, texts []string) {
	n, _ := lab.NodeNamed(node)
	db := b.engine.open("app", func(ctx context.Context) (net.Conn, error) {
		return b.Dial(ctx, from, net.JoinHostPort(n.Addr.String(), b.engine.port()))
	})
	defer db.Close()
	var card string
	query := "SELECT min(number) FROM shop.cards WHERE number <> '" + strings.Join(texts, " ") + "'"
	b.must(db.QueryRowContext(b.t.Context(), query).Scan(&card))
}

func readable(packets []byte, secrets []string) []string {
	return slices.DeleteFunc(slices.Clone(secrets), func(s string) bool { return !bytes.Contains(packets, []byte(s)) })
}

// recording is a tcpdump at the lab's switch.
type recording struct {
	b         *bed
	tcpdump   *exec.Cmd
	file, log string
}

// record returns once the packets between the pair are being recorded.
func (b *bed) record(name string) *recording {
	b.t.Helper()
	r := &recording{b: b, file: filepath.Join(b.Dir, name+".pcap"), log: filepath.Join(b.Dir, name+".tcpdump")}
	log, err := os.Create(r.log)
	b.must(err)
	defer log.Close()
	const bufferKiB = "262144" // holds a base backup while tcpdump waits for a processor
	r.tcpdump = exec.CommandContext(b.t.Context(), "ip", "netns", "exec", b.Namespace("sw"),
		"tcpdump", "-U", "-Z", "root", "-B", bufferKiB, "-i", "br0", "-w", r.file,
		fmt.Sprintf("host %s and host %s", lab.Nodes[0].Addr, lab.Nodes[1].Addr))
	r.tcpdump.Stderr = log
	b.must(r.tcpdump.Start())
	b.t.Cleanup(func() { _ = r.tcpdump.Wait() }) // the test's context has ended it
	b.await("tcpdump listens", func() bool { return strings.Contains(r.report(), "listening on") })
	return r
}

func (r *recording) report() string {
	text, _ := os.ReadFile(r.log)
	return string(text)
}

var noneDropped = regexp.MustCompile(`(?m)^0 packets dropped by kernel`)

// stop returns all packets up to now. A last datagram shows that tcpdump has written them.
func (r *recording) stop() (packets []byte) {
	b := r.b
	b.t.Helper()
	const last = "the end of the recording"
	b.await("tcpdump has caught up", func() bool {
		b.shell(members[0], `bash -c 'echo "$0" >/dev/udp/$1/9' "$0" "$1"`, last, lab.Nodes[1].Addr.String())
		time.Sleep(time.Second) // the kernel hands packets over that often
		packets, _ = os.ReadFile(r.file)
		return bytes.Contains(packets, []byte(last))
	})
	b.must(r.tcpdump.Process.Signal(syscall.SIGINT))
	b.must(r.tcpdump.Wait())
	if !noneDropped.MatchString(r.report()) {
		b.t.Errorf("the recording is incomplete:\n%s", r.report())
	}
	return packets
}

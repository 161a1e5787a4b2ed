package machines_test

import (
	"fmt"
	"net/netip"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/solevip/solevip/api"
	"github.com/solevip/solevip/test/kit/guest"
	"github.com/solevip/solevip/test/kit/lab"
	"github.com/solevip/solevip/test/kit/need"
	"github.com/solevip/solevip/test/kit/tier"
)

// Both members run Debian's MySQL package with its unit and its unchanged AppArmor profile. The
// stories build on each other, and after each the profile must have denied nothing new.
func TestGuestsWithAppArmor(t *testing.T) {
	tier.Long(t)
	disk, err := guest.AppArmorDisk()
	need.Available(t, err)
	p := &confinedPair{usual: map[string]bool{}, cluster: newCluster(t, lab.Options{
		System: disk, AppArmor: true, OnlyGuests: members, MemoryMB: 1536, TTL: 20 * time.Second,
		Group: []string{"database: {kind: mysql, alone_after: 60s, down_after: 120s}"},
	})}
	p.patience = 4 * patience // a clone and a restart of MySQL take minutes on a quiet host
	p.must(p.Up())
	p.must(p.awaitSoundSystems(members...))
	p.sh("db1", `mysql -e "`+createShop+`"`)
	p.recordUsualDenials()

	p.play("db init", p.initialize)
	p.play("failover", p.failOver)
	p.play("rebuild", p.rebuild)
	p.play("switchover", p.switchOver)
}

// confinedPair is a cluster whose MySQL servers run under AppArmor.
type confinedPair struct {
	cluster
	usual        map[string]bool // the denials that the package has without solevip
	acknowledged []int64
}

var viaMySQLPort = route{"the VIP", "client", netip.AddrPortFrom(lab.VIP, 3306)}

// play runs one story, which must end with a protected pair that has every acknowledged row.
func (p *confinedPair) play(name string, story func() (primary string)) {
	p.story(name, func(c cluster) {
		whole := p.cluster
		p.cluster = c
		defer func() { p.cluster = whole }()
		defer p.expectUsualDenials() // they may explain a failure
		if want, primary := story(), p.awaitPair(); primary != want {
			p.t.Fatalf("the primary is %s, want %s", primary, want)
		}
		p.insertRow()
		for _, node := range members {
			p.expectRows(node)
			p.expectConfined(node)
		}
	})
}

func (p *confinedPair) initialize() string {
	unit, err := os.ReadFile("../../packaging/solevip.service")
	p.must(err)
	p.must(os.WriteFile(filepath.Join(p.Dir, "solevip.service"), unit, 0o644))
	p.must(os.Link(p.Binary, filepath.Join(p.Dir, "solevip")))
	p.shAll(members, fmt.Sprintf(`cd %s
		cp solevip /usr/sbin
		cp solevip.service /lib/systemd/system
		install -D -t /etc/solevip -m 644 solevip.yaml
		%s
		systemctl enable --now solevip
		sync`, guest.Quote(p.Dir), p.followJournal()))
	for _, node := range members {
		p.awaitRegistered(node)
	}
	p.sh("db1", "solevip db init db --yes")
	p.awaitStatus("arb", func(s api.Status) bool { return lab.GroupOf(s).Held })
	const keys = "cd /var/lib/mysql; cksum ca.pem server-key.pem private_key.pem"
	own := p.sh("db2", keys)
	p.sh("db2", "solevip db init db --yes")
	if got := p.sh("db2", keys); got == own || got != p.sh("db1", keys) {
		p.t.Errorf("db2 hasn't got the keys of db1:\n%s", got)
	}
	return "db1"
}

// followJournal is a command that copies the messages of a member's present boot to its log.
func (p *confinedPair) followJournal() string {
	log := guest.Quote(p.Dir) + "/$(hostname)/log"
	return "journalctl --boot --follow --no-tail -o short-precise -u solevip -u mysql >>" + log + " 2>&1 &"
}

// failOver leaves db1 with a commit that the standby never got. So solevip must also edit db1's
// binary log, and the confined server must then start from those files.
func (p *confinedPair) failOver() string {
	const stranded = 1_000_000
	p.must(p.SetPorts(false, "db1"))
	p.sh("db1", `mysql -e "`+insertion(stranded)+`" >/dev/null 2>&1 &`)
	p.expectTakeover("db2", "power-off-verified")
	p.insertRow()

	p.must(p.PowerOn("db1"))
	p.sh("db1", p.followJournal())
	p.awaitRegistered("db1")
	p.awaitPair()
	p.sh("db1", "ls /var/lib/mysql-extra-*.binlog") // the commit that was cut from the log
	return "db2"
}

func (p *confinedPair) rebuild() string {
	const identify = `mysql -NBe "SELECT @@server_uuid"`
	before := p.sh("db1", identify)
	p.sh("db1", "solevip db rebuild db --yes")
	if p.sh("db1", identify) == before {
		p.t.Error("db1 has kept its data directory")
	}
	return "db2"
}

// switchOver tries again, because a server that answers late is refused as the target.
func (p *confinedPair) switchOver() string {
	p.eventually(func() error {
		if p.awaitPair() == "db1" {
			return nil
		}
		return p.Switchover(p.ctx(), "db1")
	})
	p.awaitHolder("db1")
	return "db1"
}

// insertRow commits through the VIP.
func (p *confinedPair) insertRow() {
	db := p.pool(server{connect: connectMySQL}, viaMySQLPort)
	defer db.Close()
	row := lastRow.Add(1)
	_, err := db.ExecContext(p.ctx(), insertion(row))
	p.must(err)
	p.acknowledged = append(p.acknowledged, row)
}

func (p *confinedPair) expectRows(node string) {
	p.eventually(func() error {
		got := fmt.Sprint(strings.Fields(p.sh(node, `mysql -NBe "SELECT id FROM shop.orders ORDER BY id"`)))
		if want := fmt.Sprint(p.acknowledged); got != want {
			return fmt.Errorf("%s has the rows %s, want %s", node, got, want)
		}
		return nil
	})
}

// forbidden is a directory that the server's user owns, and that the profile doesn't name.
const forbidden = "/srv/forbidden"

// expectConfined asks the running server to write where only AppArmor can stop it. When that
// denial has reached the console, so have all earlier ones.
func (p *confinedPair) expectConfined(node string) {
	p.t.Helper()
	const ask = `for pid in $(pidof mysqld); do cat /proc/$pid/attr/apparmor/current; done`
	if label := p.sh(node, ask); label != "/usr/sbin/mysqld (enforce)" {
		p.t.Fatalf("the label of mysqld on %s is %q", node, label)
	}
	file := fmt.Sprintf("%s/%d.log", forbidden, time.Now().UnixNano())
	p.sh(node, fmt.Sprintf(`install -d -o mysql %s
		mysql -e "SET GLOBAL slow_query_log_file = '%s'; SET GLOBAL slow_query_log = ON" || true
		test ! -e %[2]s`, forbidden, file))
	p.eventually(func() error {
		if !slices.ContainsFunc(p.denials(node), func(line string) bool { return strings.Contains(line, file) }) {
			return fmt.Errorf("%s has logged no denial for %s", node, file)
		}
		return nil
	})
}

// processNumbers are the parts of a denial that differ between two starts of a server.
var processNumbers = regexp.MustCompile(`(pid=|/proc/)\d+`)

func (p *confinedPair) denials(node string) []string {
	lines, err := p.Guest(node).Denials()
	p.must(err)
	for i, line := range lines {
		lines[i] = processNumbers.ReplaceAllString(line, "${1}N")
	}
	return lines
}

// recordUsualDenials must run before solevip is installed.
func (p *confinedPair) recordUsualDenials() {
	for _, node := range members {
		p.expectConfined(node)
		for _, line := range p.denials(node) {
			if !p.usual[line] && !strings.Contains(line, forbidden) {
				p.t.Log("without solevip:", line)
				p.usual[line] = true
			}
		}
	}
}

func (p *confinedPair) expectUsualDenials() {
	for _, node := range members {
		for _, line := range p.denials(node) {
			if !p.usual[line] && !strings.Contains(line, forbidden) {
				p.t.Errorf("with solevip on %s: %s", node, line)
			}
		}
	}
}

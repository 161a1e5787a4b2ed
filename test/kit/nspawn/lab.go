package nspawn

import (
	"context"
	"crypto/rand"
	_ "embed"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"syscall"

	"github.com/solevip/solevip/test/kit/bmc"
	"github.com/solevip/solevip/test/kit/rights"
)

// DefaultRoot has the labs' directories. They hold the machines' disks, so it is not below /run.
const DefaultRoot = "/var/tmp/solevip-lab"

// Database is the server package that the members have.
type Database string

// The databases that test/setup-systemd.sh makes a system for.
const (
	None       Database = "none"
	MariaDB    Database = "mariadb"
	MySQL      Database = "mysql"
	PostgreSQL Database = "postgresql"
	// Firewalls is no database. The members can install firewalld, ufw or iptables-persistent.
	Firewalls Database = "firewalls"
	// Ansible is no database either. Every machine has ansible-core, and with it Python.
	Ansible Database = "ansible"
	// NewAnsible is an extra beside [Ansible], whose ansible-playbook it replaces with Debian 13's.
	NewAnsible Database = "ansible-2.19"
	// Keepalived and Patroni are extras, from which a pair can migrate. Patroni comes with vip-manager.
	Keepalived Database = "keepalived"
	Patroni    Database = "patroni"
	// NewMariaDB and NewPostgreSQL are extras that have Debian 13's packages in /debs, for an upgrade.
	NewMariaDB    Database = "mariadb-11.8"
	NewPostgreSQL Database = "postgresql-17"
	// Prometheus is an extra that has its package in apt's cache.
	Prometheus Database = "prometheus"
	// Updates is an extra with unattended-upgrades, needrestart, dnf, and tools that make repositories.
	Updates Database = "updates"
)

// The account of each BMC.
const (
	BMCUser     = "fence"
	BMCPassword = "s3cret"
)

// stateFile marks a directory as a lab's. It is written before anything else is made.
const stateFile = "systemd.json"

//go:embed power.sh
var powerScript []byte

// Lab is a set of machines on one switch. It outlives the process that made it, until [Lab.Down].
type Lab struct {
	Dir      string     `json:"-"`
	Database Database   `json:"Database"`
	Extras   []Database `json:"Extras"` // further systems that every machine has, such as [Ansible]
	// ID begins the names of the lab's namespaces. It is random, so nobody else has such a name.
	ID string `json:"ID"`
	// Cgroup is the directory of the cgroup that has all machines; its name is the ID.
	Cgroup string `json:"Cgroup"`

	ThreeMembers bool `json:"ThreeMembers"` // db3 takes the place of arb
	Spare        bool `json:"Spare"`        // db3 is there beside arb
}

// Available says why machines with that database can't run here, or nil.
func Available(database Database) error {
	extras := []Database{
		Firewalls, Ansible, NewAnsible, Keepalived, Patroni, NewMariaDB, NewPostgreSQL, Prometheus, Updates,
	}
	if !slices.Contains(append(extras, None, MariaDB, MySQL, PostgreSQL), database) {
		return fmt.Errorf("database %q: there are mariadb, mysql and postgresql", database)
	}
	if err := rights.NetNamespaces(); err != nil {
		return err
	}
	if _, err := os.Stat(system(string(database))); err != nil {
		return fmt.Errorf("the machines have no system yet: run test/setup-systemd.sh (%w)", err)
	}
	return bmc.Available()
}

// system is a directory that test/setup-systemd.sh made.
func system(name string) string {
	cache, _ := os.UserCacheDir()
	return filepath.Join(cache, "solevip", "systemd-lab", name)
}

// Up makes a lab in dir, which must be new or empty, and returns when all machines have booted.
// If that fails, nothing is left.
func Up(ctx context.Context, dir string, database Database, extras ...Database) (*Lab, error) {
	return up(ctx, dir, &Lab{Database: database, Extras: extras})
}

// UpWithThreeMembers is like [Up], with the member db3 in place of the arbiter.
func UpWithThreeMembers(ctx context.Context, dir string, database Database, extras ...Database) (*Lab, error) {
	return up(ctx, dir, &Lab{Database: database, Extras: extras, ThreeMembers: true})
}

// UpWithSpare is like [Up], with a further machine db3 that can become a member.
func UpWithSpare(ctx context.Context, dir string, database Database, extras ...Database) (*Lab, error) {
	return up(ctx, dir, &Lab{Database: database, Extras: extras, Spare: true})
}

func up(ctx context.Context, dir string, l *Lab) (*Lab, error) {
	if err := Available(l.Database); err != nil {
		return nil, err
	}
	parent, err := ownCgroup()
	if err != nil {
		return nil, err
	}
	if dir, err = filepath.Abs(dir); err != nil {
		return nil, err
	}
	if err := os.MkdirAll(filepath.Dir(dir), 0o755); err != nil {
		return nil, err
	}
	_ = syscall.Rmdir(dir) // only an empty one goes; Mkdir reports any other
	if err := os.Mkdir(dir, 0o700); err != nil {
		return nil, err
	}
	id := "svsd-" + strings.ToLower(rand.Text()[:10])
	l.Dir, l.ID, l.Cgroup = dir, id, filepath.Join(parent, id)
	if err := l.build(ctx); err != nil {
		return nil, errors.Join(err, l.Down())
	}
	return l, nil
}

// Open finds the lab in dir. Where there is none, the error is [fs.ErrNotExist].
func Open(dir string) (*Lab, error) {
	dir, err := filepath.Abs(dir)
	if err != nil {
		return nil, err
	}
	l := &Lab{Dir: dir}
	state, err := os.ReadFile(l.path(stateFile))
	if err != nil {
		return nil, err
	}
	if err := json.Unmarshal(state, l); err != nil || l.ID == "" || filepath.Base(l.Cgroup) != l.ID {
		return nil, fmt.Errorf("%s is damaged", l.path(stateFile))
	}
	return l, nil
}

func (l *Lab) build(ctx context.Context) error {
	state, err := json.Marshal(l)
	if err != nil {
		return err
	}
	if err := errors.Join(
		os.WriteFile(l.path(stateFile), state, 0o600),
		os.WriteFile(l.path("power"), powerScript, 0o700),
		os.Mkdir(l.Shared(), 0o755),
	); err != nil {
		return err
	}
	if err := l.makeSwitch(); err != nil {
		return err
	}
	for _, m := range l.Machines() {
		if err := l.makeDisk(m); err != nil {
			return fmt.Errorf("disk of %s: %w", m.Name, err)
		}
		if err := l.PowerOn(m.Name); err != nil {
			return err
		}
		if err := l.startBMC(ctx, m); err != nil {
			return err
		}
	}
	for _, m := range l.Machines() {
		if err := l.AwaitBoot(ctx, m.Name); err != nil {
			return err
		}
	}
	return l.renewPostgreSQL(ctx)
}

// makeSwitch makes the bridge. Its own address is the machines' gateway, which leads to the BMCs only.
func (l *Lab) makeSwitch() error {
	if err := host("ip", "netns", "add", l.Namespace("switch")); err != nil {
		return err
	}
	return errors.Join(
		l.onSwitch("link set lo up"),
		l.onSwitch("link add br0 up address 02:00:00:00:00:01 type bridge mcast_snooping 0"),
		l.onSwitch("address add "+gateway+"/24 dev br0"),
		host("nsenter", "--net=/run/netns/"+l.Namespace("switch"), "sh", "-c", "echo 1 >/proc/sys/net/ipv4/ip_forward"),
	)
}

// startBMC gives the controller a network of its own behind the gateway.
func (l *Lab) startBMC(ctx context.Context, m Machine) error {
	if !m.Member {
		return nil
	}
	port := m.Name + "-bmc"
	netns := l.Namespace(port)
	if err := errors.Join(
		host("ip", "netns", "add", netns),
		l.onSwitch("link add "+port+" up type veth peer name eth0 netns "+netns),
		l.onSwitch("route add "+m.BMCAddress()+" dev "+port),
		ipIn(netns, "link set eth0 up"),
		ipIn(netns, "address add "+m.BMCAddress()+"/32 dev eth0"),
		ipIn(netns, "route add default via "+gateway+" dev eth0 onlink"),
	); err != nil {
		return err
	}
	_, err := bmc.Start(ctx, bmc.Options{
		Dir: l.path("bmc"), Name: m.Name, Addr: m.BMCAddress() + ":623", NetNS: netns,
		User: BMCUser, Password: BMCPassword, PowerProgram: []string{l.path("power")}, Detach: true,
	})
	return err
}

// AddDeviceAddress gives the gateway one more address, for a power device that the caller serves.
// It returns the network namespace in which to listen.
func (l *Lab) AddDeviceAddress(address string) (namespace string, err error) {
	return l.Namespace("switch"), l.onSwitch("address add " + address + "/32 dev lo")
}

// BMC is the controller of a member.
func (l *Lab) BMC(name string) (*bmc.BMC, error) { return bmc.Attach(l.path("bmc"), name) }

// renewPostgreSQL gives each member its own system identifier, as two installations have.
func (l *Lab) renewPostgreSQL(ctx context.Context) error {
	for _, m := range l.Machines() {
		if !m.Member || l.Database != PostgreSQL {
			continue
		}
		const renew = "pg_dropcluster --stop 15 main; pg_createcluster --start 15 main -- --no-sync"
		if _, err := l.Run(ctx, m.Name, renew); err != nil {
			return err
		}
	}
	return nil
}

// Down removes the lab, also one that was only half made. If it fails, it can be run again.
func (l *Lab) Down() error {
	var errs []error
	for _, m := range l.Machines() {
		if b, err := l.BMC(m.Name); err == nil {
			errs = append(errs, b.Close())
		}
		if exists(l.path(m.Name, "settings")) {
			errs = append(errs, l.PowerOff(m.Name))
		}
		errs = append(errs, removeNamespace(l.Namespace(m.Name)), removeNamespace(l.Namespace(m.Name+"-bmc")))
	}
	errs = append(errs, removeNamespace(l.Namespace("switch")), removeCgroup(l.Cgroup))
	if err := errors.Join(errs...); err != nil {
		return err
	}
	return l.removeFiles()
}

// removeFiles removes the state file last. The disks take seconds, and without that file nobody
// could finish a removal that was interrupted.
func (l *Lab) removeFiles() error {
	entries, _ := os.ReadDir(l.Dir) // RemoveAll reports the same fault
	for _, e := range entries {
		if e.Name() == stateFile {
			continue
		}
		if err := os.RemoveAll(l.path(e.Name())); err != nil {
			return err
		}
	}
	return os.RemoveAll(l.Dir)
}

// Shared is the host's directory that every machine has as /mnt.
func (l *Lab) Shared() string { return l.path("shared") }

// Namespace is the name that `ip netns` has for the network of a machine's present boot.
func (l *Lab) Namespace(name string) string { return l.ID + "-" + name }

func (l *Lab) path(parts ...string) string { return filepath.Join(l.Dir, filepath.Join(parts...)) }

func (l *Lab) onSwitch(ipCommand string) error { return ipIn(l.Namespace("switch"), ipCommand) }

func ipIn(netns, ipCommand string) error {
	return host("ip", append([]string{"-n", netns}, strings.Fields(ipCommand)...)...)
}

// host runs a program outside the machines. Ctrl-C doesn't reach it, so no step is done by halves.
func host(program string, args ...string) error {
	c := exec.Command(program, args...)
	c.SysProcAttr = &syscall.SysProcAttr{Setpgid: true}
	if out, err := c.CombinedOutput(); err != nil {
		return fmt.Errorf("%s %s: %w: %s", program, strings.Join(args, " "), err, strings.TrimSpace(string(out)))
	}
	return nil
}

func removeNamespace(name string) error {
	if !exists("/run/netns/" + name) {
		return nil
	}
	return host("ip", "netns", "del", name)
}

func exists(path string) bool {
	_, err := os.Stat(path)
	return !errors.Is(err, fs.ErrNotExist)
}

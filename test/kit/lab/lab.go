package lab

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"net/http"
	"net/netip"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"syscall"
	"time"

	"github.com/solevip/solevip/test/kit/bmc"
	"github.com/solevip/solevip/test/kit/guest"
)

// The daemons that a lab can run.
const (
	Solevip    = "solevip"
	Keepalived = "keepalived"
	Custom     = "custom" // Binary, without arguments; the caller configures it
)

// DefaultRoot is where labs keep their files.
const DefaultRoot = "/run/solevip-lab"

// Options describe a lab. They are kept in its directory.
type Options struct {
	Name    string `json:"name"`
	Dir     string `json:"dir"`     // its files; DefaultRoot/Name unless given
	Program string `json:"program"` // Solevip unless given
	Binary  string `json:"binary"`  // the path of solevip
	// Switch is the program, with its first arguments, that powers a machine: called as a BMC's
	// power program is (package bmc), and for a power strip with "pdu" semantics of its own.
	Switch []string `json:"switch"`

	TTL        time.Duration `json:"ttl"`        // 3 s unless given
	Advert     time.Duration `json:"advert"`     // between adverts; 1 s unless given
	Extra      int           `json:"extra"`      // further virtual routers with [PerInstance] addresses each
	Single     bool          `json:"single"`     // they have one address each instead
	Protection string        `json:"protection"` // "fence" unless given
	PDU        bool          `json:"pdu"`        // a power strip as the second level of fencing
	ThenOn     bool          `json:"then_on"`    // fenced machines get their power back
	Grace      time.Duration `json:"grace"`      // cluster.reconnect_grace; 0 s unless given
	Etcd       []string      `json:"etcd"`       // client URLs of an etcd that keeps the ledger; the embedded Raft unless given
	Remote     bool          `json:"remote"`     // arb, arb2 and arb3 are a cluster of their own, and keep the ledger of db1 and db2
	Third      bool          `json:"third"`      // db3 is a member, too, with the lowest priority; only with solevip
	Rejoin     string        `json:"rejoin"`     // what becomes of a fenced machine that is back: solevip's default unless given
	Hook       string        `json:"hook"`       // the path of a promote and demote hook; none unless given
	IPv6       bool          `json:"ipv6"`       // a second virtual router, with VIPLocal and VIP6; the judge looks at IPv4 alone
	Instance   string        `json:"instance"`   // further keys of the VIP's instance, as YAML in a line; none unless given
	Notify     string        `json:"notify"`     // the entries of notify, as YAML; none unless given
	Group      []string      `json:"group"`      // further keys of the VIP's group, each as YAML in a line; none unless given
	OwnDirs    []string      `json:"own_dirs"`   // directories that each machine has for itself ([Lab.Own]); none unless given
	Init       []string      `json:"init"`       // a program that a member's boot runs before the daemon, with its arguments; none unless given

	// Defaults leaves reconnect_grace and then out of the file, whatever Grace and ThenOn say. Without
	// it a test waits for no grace, and a fenced machine stays off.
	Defaults bool `json:"defaults"`
	// NoGraceKey leaves only reconnect_grace out. Releases before 0.4.0 refuse that key.
	NoGraceKey bool `json:"no_grace_key"`
	// DefaultTTL leaves the ttl out of the members' file. TTL must then be the longest that they may choose.
	DefaultTTL bool `json:"default_ttl"`

	OwnEtcd       bool `json:"own_etcd"`       // the daemon of arb is an etcd at [EtcdURL], which keeps the members' ledger
	ThreeArbiters bool `json:"three_arbiters"` // arb2 and arb3 vote in the embedded Raft, so two members are no quorum
	NoArbiter     bool `json:"no_arbiter"`     // arb is left out, as three members need none
	NoFailsafe    bool `json:"no_failsafe"`    // the file says failsafe: false

	// Disk gives the machines a shared disk ([Options.DiskDevice]). Each also gets one mount namespace
	// for all its processes, which lasts until its power is cut.
	Disk bool `json:"disk"`

	// Webhook replaces the BMCs with HTTP power switches, which end with the creating process.
	Webhook bool `json:"webhook"`

	// Simnet is the path of solevip-simnet. If it is set, the lab has no namespaces: the daemons
	// use the loopback interface and package simnet. This implies Webhook.
	Simnet string `json:"simnet"`

	// StatusInterval is the time between requests for the status while waiting; 20 ms unless given.
	StatusInterval time.Duration `json:"status_interval"`

	// RunRoot has the run directories, for a lab whose other files are on a disk; Dir unless given.
	RunRoot string `json:"run_root"`

	Kernel      guest.Kernel `json:"kernel"`       // the machines are guests that boot it; namespaces unless given
	Image       guest.Image  `json:"image"`        // what guests boot from; Create fills it in
	System      string       `json:"system"`       // guests boot systemd from this disk, and the caller installs the daemon
	SAN         []string     `json:"san"`          // files that all members, which must be guests, have as disks
	OnlyGuests  []string     `json:"only_guests"`  // only these machines are guests; the others are namespaces
	AppArmor    bool         `json:"apparmor"`     // see [guest.Machine]
	HostDirs    []string     `json:"host_dirs"`    // see [guest.Machine]
	MemoryMB    int          `json:"memory_mb"`    // of each guest
	Watchdog    bool         `json:"watchdog"`     // the members, which must be guests, use their hardware watchdog
	RealServers bool         `json:"real_servers"` // the switch also has the namespaces of [RealServers]
}

// CheckName says why a lab can't have this name, or nil.
func CheckName(name string) error {
	if !validName.MatchString(name) {
		return fmt.Errorf("lab name %q: use up to 20 of a-z, 0-9 and -", name)
	}
	return nil
}

func (o Options) withDefaults() (Options, error) {
	if err := CheckName(o.Name); err != nil {
		return o, err
	}
	if o.Dir == "" {
		o.Dir = filepath.Join(DefaultRoot, o.Name)
	}
	if o.Program == "" {
		o.Program = Solevip
	}
	if o.TTL == 0 {
		o.TTL = 3 * time.Second
	}
	if o.Advert == 0 {
		o.Advert = time.Second
	}
	if o.Protection == "" {
		o.Protection = "fence"
	}
	if o.Program == Solevip && (!filepath.IsAbs(o.Binary) || len(o.Switch) == 0) {
		return o, errors.New("a lab of solevip needs the absolute path of its binary and a power switch")
	}
	o.Webhook = o.Webhook || o.Simulated()
	if o.OwnEtcd {
		o.Etcd = []string{EtcdURL}
	}
	if o.ThreeArbiters && len(o.Etcd) > 0 {
		return o, errors.New("arbiters have no vote in an etcd: choose one")
	}
	if o.Remote && (len(o.Etcd) > 0 || o.Program != Solevip) {
		return o, errors.New("remote arbiters are solevip's, and no etcd: choose one")
	}
	dir, err := filepath.Abs(o.Dir)
	o.Dir = dir
	return o, err
}

// Lab is one cluster in namespaces.
type Lab struct {
	Options
	children sync.WaitGroup // daemons that this process started and has yet to reap

	webhooks map[string]*http.Server // by member
	port     uint16                  // the cluster port; 0 is the default
}

// ErrExists is returned by [Create] when there is such a lab already.
var ErrExists = errors.New("exists already")

// Create makes the namespaces, the switch and the BMCs. The machines are off. When it fails
// nothing is left.
func Create(ctx context.Context, o Options) (*Lab, error) {
	o, err := o.withDefaults()
	if err != nil {
		return nil, err
	}
	if err := o.available(); err != nil {
		return nil, err
	}
	if err := o.checkGuests(); err != nil {
		return nil, err
	}
	if exists(o) {
		return nil, fmt.Errorf("lab %s: %w", o.Name, ErrExists)
	}
	l := &Lab{Options: o}
	if err := l.create(ctx); err != nil {
		return nil, errors.Join(fmt.Errorf("lab %s: %w", o.Name, err), l.Destroy())
	}
	return l, nil
}

func exists(o Options) bool {
	parts, err := namespacesOf(o.Name)
	_, statErr := os.Stat(o.Dir)
	return err == nil && len(parts) > 0 && !o.Simulated() || statErr == nil
}

func (l *Lab) create(ctx context.Context) error {
	for _, n := range l.Machines() {
		for _, dir := range append([]string{""}, l.OwnDirs...) {
			if err := os.MkdirAll(l.Own(n.Name, dir), 0o755); err != nil {
				return err
			}
		}
	}
	if err := l.makeIPC(ctx); err != nil {
		return err
	}
	if err := l.makeDisk(ctx); err != nil {
		return err
	}
	if err := l.buildImage(); err != nil {
		return err
	}
	if err := l.write("lab.json", l.Options); err != nil {
		return err
	}
	if err := l.platform().create(); err != nil {
		return err
	}
	if err := l.startWebhooks(); err != nil {
		return err
	}
	if err := l.daemon().configure(l); err != nil {
		return err
	}
	if l.Program != Solevip || l.Webhook {
		return nil // nobody would ask a BMC
	}
	return l.startBMCs(ctx)
}

// Open finds a lab that was created before, perhaps by another process.
func Open(dir string) (*Lab, error) {
	text, err := os.ReadFile(filepath.Join(dir, "lab.json"))
	if errors.Is(err, fs.ErrNotExist) {
		return nil, fmt.Errorf("no lab in %s: start one with `solevip-lab up`", dir)
	}
	if err != nil {
		return nil, err
	}
	l := &Lab{}
	if err := json.Unmarshal(text, &l.Options); err != nil {
		return nil, fmt.Errorf("%s/lab.json: %w", dir, err)
	}
	return l, nil
}

// Remove removes a lab by its name and directory alone, so that it works after a crash too.
func Remove(o Options) error {
	o, err := Options{Name: o.Name, Dir: o.Dir, Program: Keepalived}.withDefaults()
	if err != nil {
		return err
	}
	if !exists(o) {
		return fmt.Errorf("lab %s: there is none", o.Name)
	}
	return (&Lab{Options: o}).Destroy()
}

// Destroy ends every process of the lab and removes its namespaces and files.
func (l *Lab) Destroy() error {
	errs := []error{l.stopWebhooks(), l.platform().destroy()}
	l.children.Wait()
	errs = append(errs, os.RemoveAll(l.Dir))
	if filepath.Dir(l.Dir) == DefaultRoot {
		syscall.Rmdir(DefaultRoot) // stays while there is another lab
	}
	return errors.Join(errs...)
}

// Namespace is the name of a part's namespace, for `ip netns exec`.
func (l *Lab) Namespace(part string) string { return namespace(l.Name, part) }

// BMC is the simulated controller of a member, for faults of its own.
func (l *Lab) BMC(node string) (*bmc.BMC, error) { return bmc.Attach(l.path("bmc"), node) }

// startBMCs starts a controller per member, in a namespace of its own, so that each can be cut off.
func (l *Lab) startBMCs(ctx context.Context) error {
	if err := os.MkdirAll(l.path("bmc"), 0o700); err != nil {
		return err
	}
	if err := os.WriteFile(l.path("bmc.pass"), []byte(bmcPassword+"\n"), 0o600); err != nil {
		return err
	}
	for _, n := range l.Machines() {
		if !n.Member {
			continue
		}
		_, err := bmc.Start(ctx, bmc.Options{
			Dir: l.path("bmc"), Name: n.Name, Detach: true,
			Addr: netip.AddrPortFrom(n.BMC, 623).String(), NetNS: l.Namespace(n.Name + bmcSuffix),
			User: bmcUser, Password: bmcPassword,
			PowerProgram: append(slices.Clone(l.Switch), "chassis", "--dir", l.Dir),
		})
		if err != nil {
			return err
		}
	}
	return nil
}

const (
	bmcUser     = "fence"
	bmcPassword = "s3cret"
)

func (l *Lab) path(parts ...string) string {
	return filepath.Join(append([]string{l.Dir}, parts...)...)
}

// write replaces a file of the lab's state as a whole.
func (l *Lab) write(name string, v any) error {
	text, err := json.Marshal(v)
	if err != nil {
		return err
	}
	tmp := l.path("." + filepath.Base(name) + ".new")
	if err := os.WriteFile(tmp, text, 0o600); err != nil {
		return err
	}
	return os.Rename(tmp, l.path(name))
}

// locked runs f while no other process of this lab changes power or cables.
func (l *Lab) locked(f func() error) error {
	lock, err := os.OpenFile(l.path("lock"), os.O_CREATE|os.O_RDWR, 0o600)
	if err != nil {
		return err
	}
	defer lock.Close()
	if err := syscall.Flock(int(lock.Fd()), syscall.LOCK_EX); err != nil {
		return fmt.Errorf("lab lock: %w", err)
	}
	return f()
}

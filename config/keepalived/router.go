package keepalived

import (
	"fmt"
	"net/netip"
	"slices"
	"time"
)

// router is what one router's configuration says, as far as solevip has words for it.
type router struct {
	source Source
	name   string // router_id at first, then the node's name
	named  Place  // of router_id; zero: there is none

	defaults  defaults
	instances []*instance
	groups    []*syncGroup
	tracked   map[string]statement // scripts, files and processes by kind and name
	used      map[string]bool      // those that are tracked
	delays    map[string]linkDelay // by interface
	rules     map[bool]int         // how many had no priority, of IPv6 or not
	letters   letters
	lvs       lvs
	fifos     map[string]*fifo // by keyword
	written   map[Place]string // see [reader]
	log       *journal
	copyOf    func(path string) string // see [home.text]
}

// defaultScriptUser is keepalived's: that user where it exists, and otherwise the daemon's. Each
// node must decide that, because the import may run on another machine.
const defaultScriptUser = "keepalived_script?"

// defaults are the values of global_defs that instances begin with.
type defaults struct {
	version  int
	iface    string
	checksum bool // v3_checksum_as_v2
	group4   netip.Addr
	group6   netip.Addr
	announce announce

	checksSource bool // vrrp_check_unicast_src

	strict     bool // vrrp_strict
	downTimer  int  // 0: not said
	startDelay time.Duration
	user       string // of scripts; "": the daemon's
}

// announce is keepalived's garp_master_*; nil: not said.
type announce struct {
	repeat, refreshRepeat    *int
	interval, delay, refresh *time.Duration
}

// instance is a vrrp_instance.
type instance struct {
	router *router
	name   string
	at     Place

	iface     string
	vrid      int
	version   int
	earlyTwo  statement // version 2 before any IPv6 address, where keepalived doesn't correct it
	priority  int       // 0: not said
	master    bool
	interval  time.Duration
	downTimer int // adverts; 0: not said
	addresses []address
	sent      []netip.Addr // in keepalived's adverts, also those that can't be carried over
	listed    bool         // virtual_ipaddress says some
	bare      bool         // no_virtual_ipaddress

	unicast bool
	// unicastLine is a statement that asks for unicast; without words: there is none.
	unicastLine  statement
	needsPeer    bool // unicast_fault_no_peer
	checksSource bool // check_unicast_src, or a limit of a peer's TTL
	capsTTL      bool // a peer has a max_ttl
	source       netip.Addr
	// sourceTracked is track_src_ip; without words: it isn't there.
	sourceTracked statement
	peers         []netip.Addr
	minTTL        map[netip.Addr]int // that is required of a peer
	ttl           int                // of unicast adverts; 0: not said
	group         netip.Addr         // of multicast adverts; zero: VRRP's own

	strict    bool // vrrp_strict, strict_mode
	nopreempt bool
	overruled bool          // it says nopreempt, which keepalived ignores beside state MASTER
	delay     time.Duration // as keepalived reads preempt_delay
	// meantDelay is what the author of delayLine meant.
	meantDelay time.Duration
	delayLine  statement
	checksum   bool // without the pseudo-header
	pass       bool
	auth       statement // where it stands
	secret     string    // the password
	deaf       bool      // no_accept
	ways       []way
	vmac       vmac
	announce   announce
	untracked  bool // dont_track_primary
	weighted   bool // sync_group_tracking_weight
	tracks     []tracked
	checks     []check            // made of tracks
	scripts    map[string]program // of notify_*: by master, backup, fault, stop, notify
	alert      *bool              // smtp_alert; nil: not said
	left       []string           // what was dropped, for a comment beside the group
}

// syncGroup is a vrrp_sync_group.
type syncGroup struct {
	name    string
	at      Place
	members []string
	own     *instance // what it tracks and notifies itself
}

func readRouter(s Source, o Options, log *journal) (*router, error) {
	in := &reader{o: o, home: homeOf(s.Path), id: s.ID, macros: map[string]string{}, log: log}
	if err := in.file(s.Path, 0); err != nil {
		return nil, err
	}
	r := &router{source: s, log: log, written: in.written, tracked: map[string]statement{}, used: map[string]bool{}, delays: map[string]linkDelay{}, rules: map[bool]int{}, defaults: defaults{version: 2}}
	r.defaults.user = defaultScriptUser
	r.copyOf = func(path string) string { return in.home.text(path, o) }
	all := parse(in.lines, log)
	for _, st := range all { // they hold for instances above them, too
		if st.keyword() == "global_defs" {
			r.globals(st)
		}
	}
	for _, st := range all {
		r.top(st)
	}
	for _, in := range r.instances {
		in.resolve()
	}
	for _, g := range r.groups {
		g.own.resolve()
	}
	r.readLVS(all)
	r.unused()
	return r, nil
}

func (r *router) note(s statement, f Fate, text string) { r.log.add(s.at, f, s.keyword(), text) }

// noteHarmless drops a statement that needs no review.
func (r *router) noteHarmless(s statement, text string) {
	r.log.put(Note{Place: s.at, Fate: Dropped, Keyword: s.keyword(), Text: text, isHarmless: true})
}

// top reads a statement outside all blocks.
func (r *router) top(s statement) {
	switch k := s.keyword(); k {
	case "global_defs", "virtual_server", "virtual_server_group":
	case "vrrp_instance":
		r.instance(s)
	case "vrrp_sync_group":
		r.syncGroup(s)
	case "interface_up_down_delays":
		r.linkDelays(s)
	case "vrrp_script", "track_file", "vrrp_track_file", "vrrp_track_process":
		r.tracked[trackers[k]+" "+s.word(0)] = s
	default:
		if text, known := topDropped[k]; known {
			for _, l := range s.body {
				if k == "static_rules" {
					r.number(l, &entry{})
				}
			}
			r.note(s, Dropped, text)
			return
		}
		if rule, known := globalRules[k]; known { // keepalived takes some of them outside of global_defs, too
			rule.apply(r, s)
			return
		}
		r.note(s, Unknown, unknownText)
	}
}

// trackers are the blocks that define something to track, and the word for it in messages.
var trackers = map[string]string{
	"vrrp_script": "script", "track_file": "file", "vrrp_track_file": "file", "vrrp_track_process": "process",
}

const unknownText = "is not a known keyword of keepalived, and is left out"

// unused tells of what is defined and tracked by nobody.
func (r *router) unused() {
	for key, s := range r.tracked {
		if r.used[key] {
			r.note(s, Mapped, checksKey)
		} else {
			r.note(s, Dropped, "nothing that was carried over tracks it")
		}
	}
}

func (r *router) globals(s statement) {
	for _, g := range s.body {
		k := g.keyword()
		rule, known := globalRules[k]
		switch {
		case known:
			rule.apply(r, g)
		case k == "linkbeat_use_polling":
			r.noteHarmless(g, topDropped["linkbeat_interfaces"])
		default:
			r.note(g, Unknown, unknownText)
		}
	}
}

// syncGroup reads the instances that move together.
func (r *router) syncGroup(s statement) {
	g := &syncGroup{name: s.word(0), at: s.at, own: &instance{router: r, at: s.at}}
	for _, m := range s.body {
		switch k := m.keyword(); k {
		case "group":
			for _, name := range m.body {
				g.members = append(g.members, name.words...)
			}
			r.note(m, Mapped, "groups.GROUP.instances: they move together")
		default:
			rule, known := instanceRules[k]
			if !known || !groupKeywords[k] {
				r.note(m, Unknown, unknownText)
				continue
			}
			rule(g.own, m)
		}
	}
	r.note(s, Mapped, "groups."+entryName(g.name, groupLength, "group"))
	r.groups = append(r.groups, g)
}

// groupKeywords are those of an instance that a vrrp_sync_group has, too.
var groupKeywords = map[string]bool{
	"track_interface": true, "track_script": true, "track_file": true, "track_process": true, "track_bfd": true,
	"notify_master": true, "notify_backup": true, "notify_fault": true, "notify_stop": true, "notify": true,
	"notify_deleted": true, "notify_priority_changes": true, "smtp_alert": true, "global_tracking": true,
	"sync_group_tracking_weight": true,
}

// maxInstances is more than one machine can run.
const maxInstances = 4096

func (r *router) instance(s statement) {
	in := &instance{
		router: r, name: s.word(0), at: s.at, version: r.defaults.version, interval: time.Second, checksum: r.defaults.checksum,
		announce: r.defaults.announce, downTimer: r.defaults.downTimer, strict: r.defaults.strict, checksSource: r.defaults.checksSource,
	}
	for _, m := range s.body { // addresses say whether they are on another one
		if m.keyword() == "interface" {
			in.readInterface(m)
		}
	}
	var intervals []statement // The advice about these depends on the version.
	for _, m := range s.body {
		switch k := m.keyword(); {
		case instanceRules[k] == nil:
			r.note(m, Unknown, unknownText)
		case k == "advert_int":
			intervals = append(intervals, m)
		default:
			instanceRules[k](in, m)
		}
	}
	for _, m := range intervals {
		in.readInterval(m)
	}
	if len(r.instances) >= maxInstances {
		in.drop(s, fmt.Sprintf("the virtual router is left out: there are more than %d", maxInstances))
		return
	}
	if in.usable(s) {
		in.settle(s)
		r.instances = append(r.instances, in)
	}
}

// usable reports whether there is enough to make an instance of, and says what is missing.
func (in *instance) usable(s statement) bool {
	switch {
	case in.vrid == 0:
		in.drop(s, "the virtual router is left out: it has no virtual_router_id from 1 to 255")
		return false
	case in.needsPeer && !slices.ContainsFunc(in.peers, in.fits):
		in.drop(s, "the virtual router is left out: it has no usable peer, and unicast_fault_no_peer keeps keepalived from running it")
		return false
	case slices.ContainsFunc(in.addresses, func(a address) bool { return !a.excluded }):
		return true
	case in.listed:
		in.drop(s, "the virtual router is left out: no address of its virtual_ipaddress can be carried over")
		return false
	case !in.bare && (in.version == 3 || in.strict):
		in.drop(s, "the virtual router is left out, as by keepalived: version 3 and vrrp_strict want an address. Write one with bind: false if a script moves it")
		return false
	}
	a := in.standIn()
	in.addresses = append(in.addresses, a)
	in.change(s, fmt.Sprintf("the virtual router has no address, and solevip's adverts need one: %v is a placeholder with bind: false, so it is on no interface. "+
		"Write the address that your scripts move, and replace keepalived on all of its routers at once: it refuses such adverts", a.prefix.Addr()))
	return true
}

// settle makes the values agree with each other, as keepalived does once it has read everything.
func (in *instance) settle(s statement) {
	if in.iface == "" {
		in.iface = in.router.defaults.iface
		if in.iface == "" {
			in.iface = "eth0"
		}
		in.change(s, fmt.Sprintf("the virtual router has no interface; check that %s is the right one", in.iface))
	}
	switch {
	case in.priority == 0 && in.master:
		in.priority = 255
		in.change(s, "state MASTER without a priority makes it an address owner, which is priority: 255 here")
	case in.priority == 0:
		in.priority = 100
	}
	if owner := in.priority == 255; owner || in.strict { // keepalived corrects the state
		in.master = owner
	}
	in.settleVMAC()
	in.numberLinkLocals()
	in.settleFamily(s)
	in.settleInterval(s)
	switch {
	case in.pass && in.version == 3:
		in.pass = false
		in.drop(in.auth, "version 3 has no authentication; keepalived ignores it there, too")
	case in.pass && in.strict:
		in.pass = false
		in.drop(in.auth, "vrrp_strict has no authentication: keepalived ignores it, and sends and takes adverts without")
	case in.pass:
		in.change(in.auth, "solevip's configuration holds no passwords: write it, or its first 8 characters, into the password_file, mode 0600, on every node; outside of quotes keepalived ends it at a # or !. It protects nothing from attackers")
	}
	if in.checksum && in.version == 2 {
		in.checksum = false
	}
	if in.nopreempt && in.master {
		in.nopreempt, in.overruled = false, true // the group decides what is reported
	}
	if in.master || in.nopreempt || in.strict {
		in.delay = 0
	}
	if in.delayLine.keyword() != "" && in.delay == in.meantDelay {
		in.mapped(in.delayLine, "groups.GROUP.preempt_delay")
	}
	if in.strict && in.downTimer != 0 {
		in.downTimer = 0
		in.change(s, "keepalived ignores down_timer_adverts under vrrp_strict")
	}
}

// settleInterval holds the interval to what the version can say: whole seconds up to 255, or hundredths up to 40.95 s.
func (in *instance) settleInterval(s statement) {
	was := in.interval
	if in.version == 2 {
		in.interval = min(max(was.Round(time.Second), time.Second), 255*time.Second)
	} else {
		in.interval = min(max(was.Round(10*time.Millisecond), 10*time.Millisecond), 4095*10*time.Millisecond)
	}
	if in.interval != was {
		in.change(s, fmt.Sprintf("advert_int %v is not possible in version %d; it becomes %v", was, in.version, in.interval))
	}
}

func (in *instance) mapped(s statement, key string) { in.router.note(s, Mapped, key) }
func (in *instance) change(s statement, text string) {
	in.router.note(s, Changed, in.label()+text)
}
func (in *instance) drop(s statement, text string) { in.router.note(s, Dropped, in.label()+text) }

// label names the instance in a message; keywords of sync groups have none.
func (in *instance) label() string {
	if in.name == "" {
		return ""
	}
	return in.name + ": "
}

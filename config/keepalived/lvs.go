package keepalived

import (
	"cmp"
	"fmt"
	"math"
	"net/netip"
	"slices"
	"time"
)

// lvs is what a router's file says about load balancing.
type lvs struct {
	groups  map[string]statement // virtual_server_group by name
	servers []*virtualServer

	syncLine, timeoutsLine statement
	syncInterface          string // empty: connections are not synchronised
	sync, timeouts         pairs
}

// lvsGlobals are the keywords of global_defs about load balancing.
func lvsGlobals() map[string]globalRule {
	const (
		ownOnly = "solevip removes its own services, and leaves those of other programs"
		noMarks = "each address of a virtual_server_group becomes a service of its own"
		noFIFO  = "real servers are not reported to a FIFO in this format: use on_up and on_down, or alarm events"
	)
	return map[string]globalRule{
		"lvs_sync_daemon":            {read: func(r *router, s statement) { r.lvs.syncLine = s }},
		"lvs_timeouts":               {read: func(r *router, s statement) { r.lvs.timeoutsLine = s }},
		"lvs_flush":                  {Dropped, ownOnly, nil},
		"lvs_flush_on_stop":          {Changed, ownOnly, nil},
		"lvs_flush_onstop":           {Changed, ownOnly, nil},
		"rs_init_notifies":           {Dropped, "on_up runs at the start only for a real server whose check has initial: bad", nil},
		"no_checker_emails":          {Mapped, sameGuard, nil},
		"checker_log_all_failures":   {Changed, lvsFailures, nil},
		"smtp_alert_checker":         {Changed, lvsAlarms, nil},
		"lvs_notify_fifo":            {Dropped, noFIFO, nil},
		"lvs_notify_fifo_script":     {Dropped, noFIFO, nil},
		"nftables_ipvs":              {Changed, noMarks, nil},
		"nftables_ipvs_priority":     {Dropped, noMarks, nil},
		"nftables_ipvs_start_fwmark": {Dropped, noMarks, nil},
	}
}

// readSyncInterface reads the old form of lvs_sync_daemon.
func (in *instance) readSyncInterface(s statement) {
	in.router.lvs.syncLine = statement{at: s.at, words: []string{s.keyword(), s.word(0), "inst", in.name}}
}

// readLVS comes after the rest of the file, which has the instances and files that it refers to.
func (r *router) readLVS(all []statement) {
	file := r.open(statement{body: all}, nil)
	servers := file.all("virtual_server")
	r.lvs.groups = map[string]statement{}
	for _, g := range file.all("virtual_server_group") {
		r.lvs.groups[g.word(0)] = g
		if slices.ContainsFunc(servers, func(s statement) bool { return s.word(0) == "group" && s.word(1) == g.word(0) }) {
			r.note(g, Mapped, lvsKey+".addresses and marks")
		} else {
			r.note(g, Dropped, "no virtual_server uses it")
		}
	}
	for _, s := range servers {
		if v := r.virtualServer(s); v != nil {
			r.lvs.servers = append(r.lvs.servers, v)
		}
	}
	r.forServers(r.lvs.syncLine, r.readSync)
	r.forServers(r.lvs.timeoutsLine, r.readTimeouts)
}

func (r *router) forServers(s statement, read func(statement)) {
	switch {
	case s.keyword() == "":
	case len(r.lvs.servers) == 0:
		r.note(s, Dropped, "there is no virtual server")
	default:
		read(s)
	}
}

// option reads a number within a line; it is 0 when it is missing or wrong.
func (r *router) option(s statement, name string, least, most int64) int64 {
	n, ok := between(wordAfter(s, name), least, most)
	if ok {
		return n
	}
	if slices.Contains(s.words, name) {
		r.adviseSeconds(s, timerOf(s), Note{Fate: Dropped, Text: "the value of " + name + " is out of range"})
	}
	return 0
}

func (r *router) readTimeouts(s statement) {
	for _, t := range [][2]string{{"tcp", "tcp_timeout"}, {"tcpfin", "tcp_fin_timeout"}, {"udp", "udp_timeout"}} {
		r.lvs.timeouts.add(t[1], time.Duration(r.option(s, t[0], 0, 576*3600))*time.Second)
	}
	r.note(s, Mapped, "ipvs")
}

func (r *router) readSync(s statement) {
	if r.lvs.syncInterface = interfaceName(s.word(0)); r.lvs.syncInterface == "" {
		r.note(s, Dropped, "names no interface")
		return
	}
	id := r.option(s, "id", 0, math.MaxUint8)
	named := func(in *instance) bool { return in.name == cmp.Or(wordAfter(s, "inst"), s.word(1)) }
	if i := slices.IndexFunc(r.instances, named); i >= 0 && wordAfter(s, "id") == "" {
		id = int64(r.instances[i].vrid)
		if bare, ok := between(s.word(2), 0, math.MaxUint8); ok && s.word(1) != "inst" { // the old form
			id = bare
		}
	}
	p := pairs{fmt.Sprint("id: ", id)}
	if group, _ := netip.ParseAddr(wordAfter(s, "group")); group.IsMulticast() {
		p.add("multicast_group", ip(group.Unmap().WithZone("")))
	}
	p.add("port", r.option(s, "port", 1, math.MaxUint16))
	p.add("ttl", r.option(s, "ttl", 1, math.MaxUint8))
	p.add("max_length", r.option(s, "maxlen", 1024, 65487))
	r.lvs.sync = p
	r.note(s, Mapped, "ipvs.sync: it follows the groups that have virtual servers")
}

package keepalived

import (
	"fmt"
	"net/netip"
	"slices"
	"strconv"
	"strings"
	"time"
)

const (
	noVMAC = "there is one kind of virtual MAC: a macvlan for the instance's own addresses, with the MAC address of RFC 9568"
)

// instanceRules says what becomes of the keywords of a vrrp_instance.
var instanceRules = func() map[string]func(*instance, statement) {
	t := map[string]func(*instance, statement){
		"interface":         func(*instance, statement) {}, // was read first
		"virtual_router_id": (*instance).readVRID,
		"priority":          (*instance).readPriority,
		"version":           (*instance).readVersion,
		"advert_int":        (*instance).readInterval,
		"state":             (*instance).readState,
		"authentication":    (*instance).readAuth,
		"unicast_peer":      (*instance).readPeers,
		"unicast_src_ip":    (*instance).readSource,
		"mcast_src_ip":      (*instance).readSource,
		"mcast_dst_ip":      (*instance).readGroup,
		"unicast_ttl":       (*instance).readTTL,
		"nopreempt":         (*instance).readPreempt,
		"preempt":           (*instance).readPreempt,
		"preempt_delay":     (*instance).readDelay,
		"v3_checksum_as_v2": func(in *instance, s statement) {
			in.checksum = truth(s.word(0))
			in.mapped(s, "groups.GROUP.instances[].checksum")
		},
		"virtual_ipaddress": func(in *instance, s statement) {
			in.readAddresses(s, false)
			in.listed = in.listed || len(s.body) > 0
			in.mapped(s, "groups.GROUP.instances[].addresses")
		},
		"accept": func(in *instance, s statement) {
			in.deaf = false
			in.mapped(s, "groups.GROUP.instances[].accept_mode: true, the default")
		},
		"no_accept": func(in *instance, s statement) {
			in.deaf = true
			in.mapped(s, "groups.GROUP.instances[].accept_mode")
		},
		"check_unicast_src": func(in *instance, s statement) {
			in.checksSource = true
			in.mapped(s, sourcesChecked)
		},
		"promote_secondaries": mapped("the sysctl net.ipv4.conf.INTERFACE.promote_secondaries, which solevip asks for at its start where it matters"),

		"unicast_fault_no_peer": func(in *instance, s statement) {
			in.needsPeer = true
			in.mapped(s, sameGuard)
		},
		"virtual_ipaddress_excluded": func(in *instance, s statement) {
			in.readAddresses(s, true)
			in.mapped(s, "groups.GROUP.instances[].excluded")
		},
		"garp_master_repeat":  func(in *instance, s statement) { in.router.garp(s, &in.announce, in.label()) },
		"garp_master_delay":   func(in *instance, s statement) { in.router.garp(s, &in.announce, in.label()) },
		"garp_master_refresh": func(in *instance, s statement) { in.router.garp(s, &in.announce, in.label()) },

		"garp_lower_prio_delay":  mapped(sameClaim),
		"garp_lower_prio_repeat": mapped(sameClaim),
		"garp_extra_if":          mapped(sameLinks),
		"vmac_garp_intvl":        mapped(sameLinks),
		"use_vmac":               (*instance).readVMAC,
		"virtual_routes":         (*instance).readRoutes,
		"virtual_rules":          (*instance).readRules,
		"vmac_xmit_base": func(in *instance, s statement) {
			in.vmac.base = true
			in.mapped(s, "groups.GROUP.instances[].virtual_mac.adverts")
		},
		"garp_master_refresh_repeat": func(in *instance, s statement) { in.router.garp(s, &in.announce, in.label()) },

		"no_virtual_ipaddress": func(in *instance, s statement) {
			in.bare = true
			in.mapped(s, "groups.GROUP.instances[].addresses[].bind")
		},
		"track_script":       track("script"),
		"track_file":         track("file"),
		"track_process":      track("process"),
		"track_interface":    track("interface"),
		"track_src_ip":       func(in *instance, s statement) { in.sourceTracked = s },
		"vrf":                dropped("name the interface itself"),
		"down_timer_adverts": (*instance).readDownTimer,
		"strict_mode": func(in *instance, s statement) {
			in.strict = truth(s.word(0))
			in.drop(s, "solevip is strict where the standard is")
		},
		"track_bfd": remembered(noBFD),
		"dont_track_primary": func(in *instance, s statement) {
			in.untracked = true
			in.mapped(s, "groups.GROUP.instances[].track_interface")
		},
		"lvs_sync_daemon_interface":  (*instance).readSyncInterface,
		"smtp_alert":                 (*instance).readAlert,
		"notify_priority_changes":    dropped(noPriority),
		"notify_master":              (*instance).readNotify,
		"notify_backup":              (*instance).readNotify,
		"notify_fault":               (*instance).readNotify,
		"notify_stop":                (*instance).readNotify,
		"notify":                     (*instance).readNotify,
		"notify_deleted":             remembered(noDeleted),
		"notify_master_rx_lower_pri": remembered(noForeign),
		"auth_hmac":                  dropped("HMAC of keepalived 2.4 is not supported: routers that want it won't accept these adverts, and both would be active"),
		"timer_expired_backup":       mapped(sameLate),
		"thread_timer_expired":       mapped(sameLate),
		"owner_ignore_adverts":       dropped(noDeafOwner),
		"native_ipv6":                dropped("has no effect in keepalived either"),
		"debug":                      dropped("has no effect in keepalived either; write log: {level: debug}"),
		"sync_group_tracking_weight": func(in *instance, s statement) {
			in.weighted = true
			in.mapped(s, "weights of a sync group's members count")
		},
		"global_tracking":      dropped("has no effect in keepalived either"),
		"old_unicast_checksum": dropped("the checksum before keepalived 1.3.6 is neither sent nor accepted: unless it says never, remove it on all routers first, or both would be active"),
	}
	for text, words := range map[string]string{
		noVMAC:                                  "use_vmac_addr use_ipvlan",
		"adverts are answered as RFC 9568 says": "lower_prio_no_advert higher_prio_send_advert skip_check_adv_addr",
		noBuffers:                               "kernel_rx_buf_size linkbeat_use_polling",
	} {
		for _, w := range strings.Fields(words) {
			t[w] = dropped(text)
		}
	}
	return t
}()

func mapped(key string) func(*instance, statement) {
	return func(in *instance, s statement) { in.mapped(s, key) }
}

func dropped(text string) func(*instance, statement) {
	return func(in *instance, s statement) { in.drop(s, text) }
}

// remembered drops a statement that somebody will want to replace: it stays as a comment.
func remembered(text string) func(*instance, statement) {
	return func(in *instance, s statement) { in.remember(s, text) }
}

func (in *instance) remember(s statement, text string) {
	in.drop(s, text)
	if s.block && len(s.body) == 0 {
		return
	}
	if len(s.words) > 1 {
		in.left = append(in.left, strings.Join(s.words, " "))
	}
	for _, b := range s.body {
		in.left = append(in.left, s.keyword()+" "+strings.Join(b.words, " "))
	}
}

func (in *instance) readInterface(s statement) {
	if in.iface = interfaceName(s.word(0)); in.iface == "" {
		in.drop(s, fmt.Sprintf("%q is not the name of an interface", s.word(0)))
		return
	}
	in.mapped(s, "groups.GROUP.instances[].interface")
}

// interfaceName is a name that the kernel allows (dev_valid_name), or "".
func interfaceName(s string) string {
	bad := func(r rune) bool { return r <= ' ' || r > '~' || strings.ContainsRune(`/:"\*`, r) }
	if len(s) > 15 || s == "." || s == ".." || strings.ContainsFunc(s, bad) {
		return ""
	}
	return s
}

func (in *instance) readVRID(s statement) {
	n, err := strconv.Atoi(s.word(0))
	if err != nil || n < 1 || n > 255 {
		in.drop(s, fmt.Sprintf("%q is not a number from 1 to 255", s.word(0)))
		return
	}
	in.vrid = n
	in.mapped(s, "groups.GROUP.instances[].vrid")
}

func (in *instance) readPriority(s statement) {
	n, err := strconv.Atoi(s.word(0))
	switch {
	case err != nil || n < 1 || n > 255:
		in.drop(s, fmt.Sprintf("%q is not a number from 1 to 255; 100 is taken", s.word(0)))
	default:
		in.priority = n
		in.mapped(s, "groups.GROUP.priority")
	}
}

// readPreempt reads preempt and nopreempt, of which the last counts.
func (in *instance) readPreempt(s statement) {
	in.nopreempt = s.keyword() == "nopreempt"
	in.mapped(s, "groups.GROUP.preempt")
}

func (in *instance) readDownTimer(s statement) { in.downTimer = in.router.downTimer(s, in.label()) }

// downTimer reads after how many adverts a router counts as down; 0: it isn't said.
func (r *router) downTimer(s statement, label string) int {
	n, err := strconv.Atoi(s.word(0))
	if err != nil || n < 1 || n > 100 {
		r.note(s, Dropped, label+fmt.Sprintf("%q is not a number from 1 to 100; 3 is taken", s.word(0)))
		return 0
	}
	r.note(s, Mapped, "groups.GROUP.instances[].down_timer_adverts")
	return n
}

// startDelay reads one of vrrp_startup_delay and vrrp_delay_after_boot.
func (r *router) startDelay(s statement) {
	d, ok := r.seconds(s, "")
	switch {
	case !ok:
		return
	case s.keyword() == "vrrp_delay_after_boot":
		r.note(s, Changed, "becomes a start_delay, which counts from the start of the daemon")
	default:
		r.note(s, Mapped, "groups.GROUP.start_delay")
	}
	r.defaults.startDelay = max(r.defaults.startDelay, min(d.Round(time.Millisecond), time.Hour))
}

func (in *instance) readState(s statement) {
	in.master = s.word(0) == "MASTER" // keepalived takes every other spelling for BACKUP
	in.router.noteHarmless(s, in.label()+
		"the priorities decide alone; keepalived's MASTER begins as a backup, too, and is active a moment later")
}

func (in *instance) readVersion(s statement) {
	if v := s.word(0); v != "2" && v != "3" {
		in.drop(s, fmt.Sprintf("%q is not a version of VRRP", v))
		return
	}
	in.version = int(s.word(0)[0] - '0')
	if in.version == 2 && !in.six() && !in.source.Is6() && !slices.ContainsFunc(in.peers, netip.Addr.Is6) {
		in.earlyTwo = s
	}
	in.mapped(s, "groups.GROUP.instances[].version")
}

func (r *router) version(s statement) {
	if s.word(0) == "3" {
		r.defaults.version = 3
	}
}

func (in *instance) readInterval(s statement) {
	d, ok := seconds(s.word(0))
	if !ok || d < 10*time.Millisecond || d > 255*time.Second {
		t, text := timerOf(s), fmt.Sprintf("%q is not a number of seconds from 0.01 to 255; 1 is taken, as by keepalived", s.word(0))
		if in.version == 3 || in.six() {
			t.most = 40950 * time.Millisecond
		} else if d, _ := intendedDuration(s.word(0)); d%time.Second != 0 {
			t.most, text = 0, text+"; version 2 has only whole seconds"
		} else if d > time.Second {
			text += "; in version 2, routers with different intervals are both active, so change all of them at once"
		}
		in.router.adviseSeconds(s, t, Note{Fate: Dropped, Text: in.label() + text})
		return
	}
	in.interval = d
	in.mapped(s, "groups.GROUP.instances[].advert_interval")
}

// readDelay leaves it to the group to report a delay that keepalived ignores.
func (in *instance) readDelay(s statement) {
	d, number := seconds(s.word(0))
	plain := number
	if !number {
		d, plain = intendedDuration(s.word(0))
	}
	if !plain || d > 1000*time.Second {
		in.drop(s, fmt.Sprintf("%q is not a number of seconds up to 1000", s.word(0)))
		return
	}
	if in.meantDelay, in.delayLine = d, s; number {
		in.delay = d
	}
}

// truth reads a <BOOL>; a keyword alone is true.
func truth(s string) bool { return s != "off" && s != "false" && s != "no" }

// readAuth never tells the password, and writes the place of a file instead.
func (in *instance) readAuth(s statement) {
	kind, password := "", false
	for _, m := range s.body {
		switch m.keyword() {
		case "auth_type":
			kind = m.word(0)
		case "auth_pass":
			password = m.word(0) != ""
			in.secret = m.word(0)[:min(len(m.word(0)), 8)] // an advert has room for no more
		default:
			in.router.log.add(m.at, Unknown, leadingName(m.keyword()), unknownText) // the rest may be the password
		}
	}
	switch {
	case kind == "AH":
		in.drop(s, "IPSEC-AH is not supported: routers that want it won't accept these adverts, and both would be active; use PASS, or none, on all of them first")
	case kind == "PASS" && password:
		in.pass, in.auth = true, s // the version decides what becomes of it
	case password && kind != "":
		in.drop(s, "keepalived knows the auth_type only as PASS or AH, in capitals, so its adverts have no password; these have none either")
	default:
		in.drop(s, "there is no auth_type with a password")
	}
}

// minGARP is one announcement and no more, as far as no other word was said before.
func (r *router) minGARP(s statement) {
	if !truth(s.word(0)) {
		r.note(s, Mapped, "groups.GROUP.announce: the default")
		return
	}
	one, none := 1, time.Duration(0)
	if a := &r.defaults.announce; a.repeat == nil {
		a.repeat = &one
	}
	for _, d := range []**time.Duration{&r.defaults.announce.delay, &r.defaults.announce.refresh} {
		if *d == nil {
			*d = &none
		}
	}
	r.note(s, Mapped, "groups.GROUP.announce")
}

// garp reads one of garp_master_repeat, _delay, _refresh and _refresh_repeat, and of vrrp_garp_interval and vrrp_gna_interval.
func (r *router) garp(s statement, to *announce, label string) {
	if _, ok := seconds(s.word(0)); !ok && strings.HasSuffix(s.keyword(), "repeat") {
		r.note(s, Dropped, label+fmt.Sprintf("%q is not a number", s.word(0)))
		return
	}
	d, ok := r.seconds(s, label)
	if !ok {
		return
	}
	switch key := s.keyword(); {
	case strings.HasSuffix(key, "refresh_repeat"):
		n := min(max(int(d/time.Second), 1), 100)
		to.refreshRepeat = &n
		r.note(s, Mapped, "groups.GROUP.announce.refresh_repeat")
	case strings.HasSuffix(key, "interval"):
		d = min(d, 10*time.Second)
		if to.interval == nil || *to.interval < d {
			to.interval = &d
		}
		r.note(s, Changed, label+"keepalived waits this long between any two packets; groups.GROUP.announce.interval is between the announcements of one address")
	case strings.HasSuffix(key, "repeat"):
		n := min(max(int(d/time.Second), 1), 100)
		to.repeat = &n
		r.note(s, Mapped, "groups.GROUP.announce.repeat")
	case strings.HasSuffix(key, "delay"):
		d = min(d, time.Hour)
		to.delay = &d
		r.note(s, Mapped, "groups.GROUP.announce.delay")
	default:
		d = min(d, 24*time.Hour)
		to.refresh = &d
		r.note(s, Mapped, "groups.GROUP.announce.refresh")
	}
}

package keepalived

import (
	"maps"
	"slices"
	"strings"
)

// The tables say what becomes of keepalived's keywords. They are complete for 2.2.7 and the VRRP side of 2.4: a
// keyword that is in none of them is told as unknown.

// globalRule is what becomes of a keyword of global_defs.
type globalRule struct {
	fate Fate
	text string
	read func(r *router, s statement) // nil: there is nothing to read
}

func (g globalRule) apply(r *router, s statement) {
	if g.read != nil {
		g.read(r, s)
	}
	if g.fate == Dropped && slices.Contains(harmlessGlobals, s.keyword()) {
		r.noteHarmless(s, g.text)
	} else if g.text != "" {
		r.note(s, g.fate, g.text)
	}
}

// harmlessGlobals are dropped, but only tune keepalived's own processes.
var harmlessGlobals = strings.Fields(`linkbeat_use_polling vrrp_skip_check_adv_addr max_auto_priority
	min_auto_priority_delay child_wait_time random_seed vrrp_rx_bufs_policy vrrp_rx_bufs_multiplier
	vrrp_netlink_cmd_rcv_bufs vrrp_netlink_cmd_rcv_bufs_force vrrp_netlink_monitor_rcv_bufs
	vrrp_netlink_monitor_rcv_bufs_force process_monitor_rcv_bufs process_monitor_rcv_bufs_force
	lvs_netlink_cmd_rcv_bufs lvs_netlink_cmd_rcv_bufs_force lvs_netlink_monitor_rcv_bufs
	lvs_netlink_monitor_rcv_bufs_force`)

const (
	noSched    = "scheduling is left to the service manager (CPUSchedulingPolicy= and the like in the unit)"
	noSNMP     = "SNMP and D-Bus have no counterpart: use solevip status -o json"
	noDump     = "there are no dump files: use solevip status -o json"
	noReload   = "the file is checked with solevip check and read when the daemon starts"
	noTables   = "solevip makes its own nftables table, which needs no settings"
	noProcess  = "there is one process, without such settings"
	noBuffers  = "buffers need no settings"
	noScript   = "programs are refused when others than root and their user may write them or a directory above them"
	sameGuard  = "solevip always does this"
	noNamespce = "start the daemon in its namespace instead (NetworkNamespacePath= in the unit)"
	sameClaim  = "a foreign claim is answered with the same bursts as a move: groups.GROUP.announce.repeat and delay"
	sameLinks  = "every refresh goes out on the interface of each address: groups.GROUP.announce.refresh"
	noPacing   = "announcements are paced for each group: groups.GROUP.announce.interval"

	sourcesChecked = "sources are checked, unless groups.GROUP.instances[].unicast_any_source is written"
	// sameLate is what solevip does of itself where keepalived has an option.
	sameLate    = "solevip always does this without preempt; and a daemon that was stopped for longer loses its addresses by itself, in the kernel"
	noDeafOwner = "an address owner listens here, so that two of them don't both stay active (erratum 8298 of RFC 9568)"
)

var globalRules = func() map[string]globalRule {
	t := map[string]globalRule{
		"router_id":         {Mapped, "cluster.nodes.NODE: the node's name", func(r *router, s statement) { r.name, r.named = s.word(0), s.at }},
		"vrrp_version":      {Mapped, "groups.GROUP.instances[].version", (*router).version},
		"default_interface": {Mapped, "groups.GROUP.instances[].interface", func(r *router, s statement) { r.defaults.iface = interfaceName(s.word(0)) }},
		"v3_checksum_as_v2": {Mapped, "groups.GROUP.instances[].checksum", func(r *router, s statement) { r.defaults.checksum = truth(s.word(0)) }},

		"vrrp_garp_master_repeat":  {read: func(r *router, s statement) { r.garp(s, &r.defaults.announce, "") }},
		"vrrp_garp_master_delay":   {read: func(r *router, s statement) { r.garp(s, &r.defaults.announce, "") }},
		"vrrp_garp_master_refresh": {read: func(r *router, s statement) { r.garp(s, &r.defaults.announce, "") }},
		"vrrp_garp_interval":       {read: func(r *router, s statement) { r.garp(s, &r.defaults.announce, "") }},
		"vrrp_gna_interval":        {read: func(r *router, s statement) { r.garp(s, &r.defaults.announce, "") }},

		"vrrp_garp_master_refresh_repeat": {read: func(r *router, s statement) { r.garp(s, &r.defaults.announce, "") }},

		"vrrp_garp_extra_if":          {Mapped, sameLinks, nil},
		"vrrp_vmac_garp_intvl":        {Mapped, sameLinks, nil},
		"vrrp_garp_lower_prio_delay":  {Mapped, sameClaim, nil},
		"vrrp_garp_lower_prio_repeat": {Mapped, sameClaim, nil},

		"vrrp_check_unicast_src": {Mapped, sourcesChecked, func(r *router, _ statement) { r.defaults.checksSource = true }},
		"vrrp_mcast_group4":      {read: func(r *router, s statement) { r.group(s, false) }},
		"vrrp_mcast_group6":      {read: func(r *router, s statement) { r.group(s, true) }},
		"vrrp_strict": {Changed, "solevip is strict where the standard is, and answers pings to its addresses, which vrrp_strict forbids: write accept_mode: false to have that",
			func(r *router, s statement) { r.defaults.strict = truth(s.word(0)) }},
		"vrrp_down_timer_adverts": {read: func(r *router, s statement) { r.defaults.downTimer = r.downTimer(s, "") }},
		"vrrp_startup_delay":      {read: (*router).startDelay},
		"vrrp_delay_after_boot":   {read: (*router).startDelay},
		"dynamic_interfaces":      {Mapped, "a group always waits for its interface", nil},
		"script_user": {read: func(r *router, s statement) {
			r.defaults.user = r.user(s, checksKey+"[].script.user, and that of notify")
		}},
		"enable_script_security":    {Mapped, sameGuard, nil},
		"log_unknown_vrids":         {Dropped, "adverts of unknown virtual routers are not logged", nil},
		"startup_script":            {Dropped, "nothing is run before the daemon: add it as ExecStartPre=-COMMAND with systemctl edit solevip; the - ignores a failure, as keepalived does", nil},
		"startup_script_timeout":    {Dropped, "see startup_script", nil},
		"shutdown_script":           {Dropped, "nothing is run after the daemon: add it as ExecStopPost=-COMMAND with systemctl edit solevip", nil},
		"shutdown_script_timeout":   {Dropped, "see shutdown_script", nil},
		"vrrp_min_garp":             {read: (*router).minGARP},
		"vrrp_owner_ignore_adverts": {Dropped, noDeafOwner, nil},
		"use_symlink_paths":         {Dropped, noScript, nil},
		"vmac_prefix":               {Dropped, noVMAC, nil},
		"vmac_addr_prefix":          {Dropped, noVMAC, nil},
	}
	for text, words := range map[string]string{
		noSched: `max_auto_priority min_auto_priority_delay vrrp_priority vrrp_no_swap vrrp_rt_priority vrrp_cpu_affinity
			vrrp_rlimit_rttime vrrp_rlimit_rtime checker_priority checker_no_swap checker_rt_priority checker_cpu_affinity
			checker_rlimit_rttime checker_rlimit_rtime bfd_priority bfd_no_swap bfd_rt_priority bfd_cpu_affinity bfd_rlimit_rttime
			bfd_rlimit_rtime`,
		noSNMP: `snmp_socket enable_traps enable_snmp_vrrp enable_snmp_keepalived enable_snmp_rfc enable_snmp_rfcv2
			enable_snmp_rfcv3 enable_snmp_checker snmp_vs_stats_update_interval snmp_rs_stats_update_interval enable_dbus
			dbus_service_name dbus_no_interface_name`,
		noPriority: `vrrp_notify_priority_changes`,
		noReload2:  `fifo_write_vrrp_states_on_reload`,
		noDump:     `data_use_instance json_version state_dump_file stats_dump_file json_dump_file`,
		noReload: `reload_check_config reload_time_file reload_repeat reload_file include_check config_save_dir
			tmp_config_directory`,
		noTables: `vrrp_iptables vrrp_ipsets nftables nftables_priority nftables_ifindex nftables_counters`,
		noProcess: `linkbeat_use_polling use_pid_dir instance child_wait_time process_names process_name vrrp_process_name
			checker_process_name lvs_process_name bfd_process_name set_supplementary_groups umask random_seed iproute_usr_dir
			iproute_etc_dir disable_local_igmp`,
		noNamespce: `net_namespace net_namespace_ipvs namespace_with_ipsets`,
		noBuffers: `vrrp_netlink_cmd_rcv_bufs vrrp_netlink_cmd_rcv_bufs_force vrrp_netlink_monitor_rcv_bufs
			vrrp_netlink_monitor_rcv_bufs_force process_monitor_rcv_bufs process_monitor_rcv_bufs_force lvs_netlink_cmd_rcv_bufs
			lvs_netlink_cmd_rcv_bufs_force lvs_netlink_monitor_rcv_bufs lvs_netlink_monitor_rcv_bufs_force vrrp_rx_bufs_policy
			vrrp_rx_bufs_multiplier`,
		"adverts are answered as RFC 9568 says": `vrrp_lower_prio_no_advert vrrp_higher_prio_send_advert vrrp_skip_check_adv_addr`,
	} {
		for _, w := range strings.Fields(words) {
			t[w] = globalRule{Dropped, text, nil}
		}
	}
	for _, w := range strings.Fields("notification_email notification_email_from smtp_server smtp_helo_name smtp_connect_timeout smtp_alert smtp_alert_vrrp no_email_faults") {
		t[w] = globalRule{read: (*router).mail}
	}
	for _, w := range strings.Fields("notify_fifo vrrp_notify_fifo") {
		t[w] = globalRule{read: (*router).fifo}
		t[w+"_script"] = globalRule{read: (*router).fifoReader}
	}
	maps.Copy(t, lvsGlobals())
	return t
}()

// topDropped are the blocks that nothing stands for.
var topDropped = map[string]string{
	"SSL":                 "checks send no client certificate; to verify the servers, replace insecure by ca_file in each http check",
	"static_ipaddress":    "addresses that don't move belong to the system's network configuration",
	"static_routes":       "routes that don't move belong to the system's network configuration",
	"static_rules":        "rules that don't move belong to the system's network configuration",
	"track_group":         "is left out, like the static addresses that it is for",
	"garp_group":          noPacing,
	"bfd_instance":        noBFD,
	"linkbeat_interfaces": "an interface's carrier is read from the kernel",
}

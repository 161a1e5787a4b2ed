package keepalived

import (
	"fmt"
	"math/rand/v2"
	"strings"
)

// dice makes up configurations of keepalived, sound ones and ones with mistakes.
// Its choices are few, so that names, numbers and addresses often collide.
type dice struct{ *rand.Rand }

// newDice returns the dice of a seed.
func newDice(seed uint64) dice { return dice{rand.New(rand.NewPCG(seed, 0))} }

// pick chooses one.
func (d dice) pick(choices ...string) string { return choices[d.IntN(len(choices))] }

// word picks one of the words of a text.
func (d dice) word(text string) string { return d.pick(strings.Fields(text)...) }

// values are what stands for a placeholder in the lines below: sound ones, and what people get wrong.
var values = map[string]string{
	"<if>":     `eth0 eth0 eth1 eth1 eth2 ens3 lo vrrp.1 vrrp6.2 mac0 0 no eth0:1 a-name-that-is-too-long`,
	"<name>":   `A A B C a VI+1 gate gate-1 gate-2 0 yes ä "" a.b "a{b}" A-very-long-name-that-has-more-than-32-letters`,
	"<check>":  `A A A B B "file_A" "process_A" "interface_eth0" ""`,
	"<router>": `A B gate-1 gate-2 "a_b" <name>`,
	"<n>":      `0 1 1 2 3 5 50 100 101 254 255 256 1000 65536 4294967296 -1 0.5 0.004 1e3 x`,
	"<weight>": `0 1 -1 20 -20 253 254 -254 300`,
	"<four>": `10.0.0.1 10.0.0.2 10.0.0.3 10.0.0.1/24 10.0.0.100 10.0.0.100/24 10.0.0.101/32 10.0.0.101/255.255.255.0 10.0.0.0/24 10.0.0.255/24 10.0.0.7/0
		10.0.0.1-5 169.254.0.1/16 198.51.100.1 203.0.113.1 198.18.1.1 127.0.0.1 0.0.0.0 224.0.0.18 255.255.255.255 lb1.example`,
	"<six>":   `fe80::1 fe80::1/64 fe80::1/64 fe80::2/64 fe80::1%eth0 2001:db8::1 2001:db8::2 2001:db8::1/64 2001:db8::100/129 fe80::200:5eff:fe00:201 :: ::1 ff02::12 ::ffff:10.0.0.1`,
	"<ip>":    `<four> <four> <six>`,
	"<net>":   `default 10.9.0.0/16 10.9.0.1/16 0.0.0.0/0 2001:db8:9::/48 ::/0 <ip>`,
	"<path>":  `/x /x /etc/keepalived/up.sh x ./x / /etc/ /a/{node} /a/{b} /a/../b "/x%20y" /x%zz "/a_b" /ä`,
	"<run>":   `<path> <path> "/x_a_b" "killall_-0_haproxy" "</dev/tcp/127.0.0.1/80" "</run/ready" "/x_{node}_{y}" "/x_''" ""`,
	"<user>":  `root nobody nobody_adm 0 a:b`,
	"<mail>":  `a@example.net root root@localhost "A_<a@example.net>"`,
	"<host>":  `127.0.0.1 mail.example.net ::1 a/b "a_b" {x} "{x}" a..b ä.example a:80 - "a\b"`,
	"<about>": `dev_<if> dev_<if> dev_<if>_no+track scope_link scope_global scope_host label_<if> preferred+lft_<n> preferred+lft_forever noprefixroute brd_<four>`,
}

// The lines of each kind of block. A line that ends with a block's name in braces opens such a block.
var grammar = map[string]string{
	"global": `router_id <name>|router_id <host>|vrrp_version 3|vrrp_strict|vrrp_check_unicast_src|default_interface <if>|v3_checksum_as_v2|vrrp_mcast_group4 <four>|
		vrrp_mcast_group6 <six>|vrrp_garp_interval <n>|vrrp_min_garp|vrrp_startup_delay <n>|script_user <user>|notify_fifo <path>|vrrp_notify_fifo <path> <user>|
		notify_fifo_script <run>|smtp_server <host> <n>|smtp_server <host>|smtp_helo_name <host>|smtp_connect_timeout <n>|notification_email_from <mail>|smtp_alert|
		notification_email {mail}|lvs_sync_daemon <if> <name>|lvs_sync_daemon <if> id <n> ttl <n> group <ip>|lvs_timeouts tcp <n> udp <n>`,
	"mail": `<mail>`,
	"instance": `state MASTER|state BACKUP|priority <n>|priority <n>|advert_int <n>|version 3|version 2|nopreempt|preempt_delay <n>|down_timer_adverts <n>|
		unicast_src_ip <ip>|unicast_src_ip <own>|unicast_peer {peer}|unicast_peer {peer}|unicast_ttl <n>|check_unicast_src|unicast_fault_no_peer|mcast_src_ip <own>|mcast_dst_ip <ip>|
		track_src_ip|use_vmac|use_vmac <if>|vmac_xmit_base|no_accept|strict_mode|dont_track_primary|v3_checksum_as_v2|no_virtual_ipaddress|garp_master_delay <n>|
		garp_master_refresh <n>|authentication {password}|virtual_ipaddress {address}|virtual_ipaddress_excluded {excluded}|virtual_routes {route}|virtual_rules {rule}|
		track_script {tracked}|track_file {tracked}|track_process {tracked}|track_interface {link}|notify_master <run>|notify <run> <user>|smtp_alert`,
	"password": `auth_type PASS|auth_pass word`,
	"peer":     `<own>|<own>|<own> min_ttl <n>|<own> max_ttl <n>|<ip>`,
	"address":  `<own>|<own>|<own> <about>|<own> <about> <about>`,
	"excluded": `<ip>|<ip> <about>|fe80::1/64 dev <if> scope link`,
	"route":    `<net> via <ip>|<net> dev <if>|<net> via <ip> src <ip> table <n> metric <n>|blackhole <net>|<net> dev <if> no_track|<net> nexthop via <ip> nexthop via <ip> dev <if>|<net> via <ip> or <ip> dev <if>`,
	"rule":     `from <net> table <n>|to <net> table main priority <n>|fwmark <n> table 5|iif <if> table 5 priority 7|from <net> to <net> table 5`,
	"tracked":  `<check>|<check>|<check> weight <weight>|<check> weight <weight> reverse`,
	"link":     `<if>|<if> weight <weight>|<if> weight <weight> reverse`,
	"sync":     `group {member}|group {member}|group {member}|track_script {tracked}|track_interface {link}|notify_master <run>|sync_group_tracking_weight|smtp_alert`,
	"member":   `<router>`,
	"script":   `script <run>|script <run>|interval <n>|timeout <n>|rise <n>|fall <n>|weight <weight>|weight <weight> reverse|user <user>|init_fail`,
	"file":     `file <path>|file <path>|weight <weight>|weight <weight> reverse`,
	"process":  `process <name>|process <path> <name>|quorum <n>|quorum_max <n>|full_command|weight <weight>|delay <n>`,
	"delays":   `<if> <n>|<if> <n> <n>`,
	"range":    `<ip> <n>|fwmark <n>|10.0.0.100-102 80`,
	"server": `protocol TCP|protocol UDP|lvs_method DR|lvs_method TUN|lvs_sched rr|ops|persistence_timeout <n>|persistence_granularity <n>|delay_loop <n>|quorum <n>|hysteresis <n>|
		ha_suspend|alpha|virtualhost <host>|sorry_server <ip> <n>|quorum_up <run>|real_server <own> 80 {real}|real_server <own> 80 {real}|real_server <own> <n> {real}|real_server <ip> {real}`,
	"real": `weight <n>|uthreshold <n>|lthreshold <n>|lvs_method NAT|lvs_method TUN|notify_up <run>|TCP_CHECK {checker}|HTTP_GET {http}|SSL_GET {http}|SMTP_CHECK {checker}|
		DNS_CHECK {checker}|UDP_CHECK {checker}|PING_CHECK {checker}|MISC_CHECK {checker}|FILE_CHECK {checker}`,
	"checker": `connect_port <n>|connect_ip <ip>|bindto <ip>|bind_if <if>|connect_timeout <n>|retry <n>|nb_get_retry <n>|delay_before_retry <n>|warmup <n>|misc_path <run>|misc_timeout <n>|
		helo_name <host>|name <host>|payload <n>|require_reply <n>|min_reply_length <n>|track_file A|weight <weight>`,
	"http": `url {url}|url {url}|nb_get_retry <n>|sni_name <host>|virtualhost <host>|connect_port <n>`,
	"url":  `path /|path <path>|status_code 200|status_code <n>|regex <name>|regex_no_match`,
}

// spelling spells out a value, in which _ is a blank and + an underscore.
var spelling = strings.NewReplacer("_", " ", "+", "_")

// fill replaces the placeholders of a line; <own> is an address of the family.
func (d dice) fill(line, family string) string {
	var out []string
	for _, w := range strings.Fields(strings.ReplaceAll(line, "<own>", family)) {
		if choices, is := values[w]; is {
			w = d.fill(spelling.Replace(d.word(choices)), family)
		}
		out = append(out, w)
	}
	return strings.Join(out, " ")
}

// block is up to most lines of a kind.
func (d dice) block(kind, family string, most int) string {
	var chosen []string
	for range 1 + d.IntN(most) {
		chosen = append(chosen, d.pick(strings.Split(grammar[kind], "|")...))
	}
	return d.lines(strings.Join(chosen, "|"), family)
}

// lines writes out lines of the grammar, and forgets one now and then.
func (d dice) lines(all, family string) string {
	var b strings.Builder
	for line := range strings.SplitSeq(all, "|") {
		switch head, inner, opens := strings.Cut(line, " {"); {
		case d.IntN(20) == 0:
		case opens:
			fmt.Fprintf(&b, "%s {\n%s}\n", d.fill(head, family), d.block(strings.TrimSuffix(inner, "}"), family, 4))
		default:
			fmt.Fprintln(&b, d.fill(line, family))
		}
	}
	return b.String()
}

// file is the configuration of one router.
func (d dice) file() string {
	var b strings.Builder
	family := d.word(values["<ip>"])
	some := func(count int, head, kind, needed string, lines int) {
		for range count {
			if d.IntN(4) == 0 {
				family = d.word(values["<ip>"])
			}
			first := d.lines(needed, family)
			fmt.Fprintf(&b, "%s {\n%s%s}\n", d.fill(head, family), first, d.block(kind, family, lines))
		}
	}
	some(d.IntN(2), "global_defs", "global", "", 10)
	some(d.IntN(2), "interface_up_down_delays", "delays", "", 2)
	some(d.IntN(4), "vrrp_script <check>", "script", "script <run>", 4)
	some(d.IntN(3), "track_file <check>", "file", "file <path>", 2)
	some(d.IntN(3), "vrrp_track_process <check>", "process", "process <name>", 3)
	some(d.IntN(3), "vrrp_sync_group "+d.pick("gate", "<name>"), "sync", "group {member}|group {member}", 3)
	for range 1 + d.IntN(4) {
		tracks := d.pick("", "|track_script {tracked}|track_file {tracked}|track_process {tracked}|track_interface {link}")
		some(1, "vrrp_instance <router>", "instance", fmt.Sprintf("interface <if>|virtual_router_id %d|virtual_ipaddress {address}%s", 1+d.IntN(3), tracks), 10)
	}
	some(d.IntN(2), "virtual_server_group A", "range", "", 3)
	some(d.IntN(3), "virtual_server "+d.pick("<own> 80", "<own> <n>", "fwmark <n>", "group A"), "server", "real_server <own> 80 {real}", 6)
	return b.String()
}

// routers are the files of one to three routers, which are much alike or not at all.
func (d dice) routers() []string {
	files := []string{d.file()}
	for range d.IntN(3) {
		files = append(files, d.pick(d.mutate(files[0]), d.mutate(files[0]), d.file()))
	}
	return files
}

// mutate changes a few lines of a file, as somebody does who makes the second router's of the first's, or who slips.
func (d dice) mutate(text string) string {
	lines := strings.Split(text, "\n")
	for range d.IntN(5) {
		i, j := d.IntN(len(lines)), d.IntN(len(lines))
		words := strings.Fields(lines[i])
		switch how := d.IntN(6); {
		case strings.ContainsAny(lines[i]+lines[j], "{}") && d.IntN(8) > 0: // the blocks mostly stay
		case how == 0:
			lines[i] = ""
		case how == 1:
			lines[i] += "\n" + lines[j]
		case how == 2:
			lines[i] += "\n" + d.block("instance", d.word(values["<ip>"]), 2)
		case len(words) > 0:
			words[max(d.IntN(len(words)), min(1, len(words)-1))] = d.fill(d.word("<if> <name> <n> <n> <ip> <ip> <run>"), "")
			lines[i] = strings.Join(words, " ")
		}
	}
	return strings.Join(lines, "\n")
}

package metrics

import (
	"cmp"
	"context"
	"log/slog"
	"math"
	"runtime"
	"slices"
	"strconv"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/solevip/solevip/api"
)

// statusCollector asks for one status per scrape and shows it.
type statusCollector struct {
	node    Node
	version string
	log     *slog.Logger
}

// statusTime is how long a scrape waits for the daemon's loop, which answers within milliseconds.
const statusTime = 5 * time.Second

var (
	buildInfo = desc("solevip_build_info", "The running release; always 1.", "version", "goversion")
	answers   = desc("solevip_daemon_answers", "1 while the daemon's main loop responds; otherwise no other state is exported.")
	nodeInfo  = desc("solevip_node_info", "This node's name; always 1.", "node")
	quorum    = desc("solevip_ledger_quorum", "1 while this node has a quorum. Not shown without a ledger.")
	leader    = desc("solevip_ledger_leader", "1 for the node that leads the ledger, as this node sees it.", "leader")
	warnings  = desc("solevip_warnings", "Warnings of this node, as in solevip status -o json.")
	problems  = desc("solevip_problems", "Problems in the cluster that this node knows of, by code.", "code")
	pause     = desc("solevip_maintenance_remaining_seconds", "Time until automatic fencing resumes; 0 without a maintenance.")
	certEnds  = desc("solevip_certificate_expiration_timestamp_seconds", "When this node's certificate for a section of the configuration expires, or its CA's, if that is earlier.", "section")

	nodeRenewalAge = desc("solevip_node_beat_age_seconds",
		"Time since this node saw a node renew its lease; +Inf when it never did. Not shown without a ledger.", "node")
	nodeFenced = desc("solevip_node_fenced", "1 when the node was fenced or confirmed dead, and has not rebooted since.", "node")
	nodeBarred = desc("solevip_node_barred", "1 when the node came back after a fence and waits to be unfenced.", "node")
	nodeIdle   = desc("solevip_node_standby", "1 while an operator has taken the node out of service.", "node")
	drainLock  = desc("solevip_drain_lock_held", "1 while the node has the lock of solevip node drain.", "node")
	drainStuck = desc("solevip_drain_stuck", "1 while the node keeps that lock after a failure, or for too long.", "node")
	nodePath   = desc("solevip_node_fence_path_ok", "1 when some level of the node's fence devices would work, by this node's last check.", "node")
	nodeDog    = desc("solevip_node_watchdog_armed", "1 when the node's hardware watchdog is armed and its reset would be evidence. Not shown for a node without one.", "node")
	deviceOK   = desc("solevip_fence_device_ok", "1 when the device answered this node's last check as it should.", "node", "level", "device")
	deviceAge  = desc("solevip_fence_device_check_age_seconds", "Time since this node's last check of the device.", "node", "level", "device")

	servedRenewalAge = desc("solevip_served_beat_age_seconds",
		"Time since an arbiter saw a lease renewal by a node of a cluster that it serves.", "served", "node")

	groupInfo     = desc("solevip_group_info", "The group's protection; always 1.", "group", "protection")
	groupVerdict  = desc("solevip_group_verdict", "1 for the verdict on the group: whether it is up, and another member can take over.", "group", "verdict")
	groupCause    = desc("solevip_group_verdict_cause", "1 for the code of the cause and the node that it is about, while the verdict is not ready.", "group", "verdict", "code", "node")
	groupRole     = desc("solevip_group_role", "1 for the role that this node has in the group.", "group", "role")
	groupUp       = desc("solevip_group_up", "1 while the group's VIPs are up on this node.", "group")
	groupHeld     = desc("solevip_group_held", "1 when the group's holder has the VIPs up, and this node can know it: there is a quorum, the previous holder is confirmed stopped, and the holder renews its lease; or the group is in failsafe mode. Not shown for protection vrrp on an arbiter.", "group")
	groupFailsafe = desc("solevip_group_failsafe", "1 while the group is up in failsafe mode, without the ledger; no failover is possible.", "group")
	groupAway     = desc("solevip_group_off_preferred", "1 while a protected group is up on another member than its preferred one.", "group")
	groupHolder   = desc("solevip_group_holder", "1 for the node that holds the group, as this node sees it.", "group", "holder")
	groupEpoch    = desc("solevip_group_epoch", "The group's epoch: its fencing token.", "group")
	groupDeadline = desc("solevip_group_deadline_seconds", "Time until this node's lease of the group ends; 0 when it has none.", "group")
	groupOpen     = desc("solevip_group_unprotected", "1 while this node could not take the group over from some peer.", "group")
	groupBlocked  = desc("solevip_group_blocked", "1 while no node may take over the group, because its previous holder is not confirmed stopped.", "group")
	groupContest  = desc("solevip_group_contested", "1 while another host has a VIP of the group.", "group")
	lastFailover  = desc("solevip_group_last_failover_timestamp_seconds", "When the group's last failover in the history ended; 0 if there is none. Not shown for protection vrrp.", "group")
	failovers     = desc("solevip_group_recent_failovers", "Failovers of the group in the last hour, by the history. Not shown for protection vrrp.", "group")
	restarts      = desc("solevip_group_recent_restarts", "How often in the last hour the group came back on the same node after a fault, by the history. Not shown for protection vrrp.", "group")
	checkFailing  = desc("solevip_check_failing",
		"1 when a group's health check on this node needs attention. A healthy replica doesn't.", "group", "check")
	checkState = desc("solevip_check_state", "1 for the state of a group's health check on this node.", "group", "check", "state")
)

var (
	roles    = []string{"holder", "backup", "claiming", "fault", "arbiter"}
	states   = []string{"good", "bad", "unknown"}
	verdicts = []string{string(api.StateReady), string(api.StateNoFailover), string(api.StateDown), string(api.StateUnknown)}
)

// Describe names nothing: which gauges there are depends on the status.
func (*statusCollector) Describe(chan<- *prometheus.Desc) {}

func (c *statusCollector) Collect(out chan<- prometheus.Metric) {
	show := gauges(out)
	show.value(buildInfo, 1, c.version, runtime.Version())
	ctx, cancel := context.WithTimeout(context.Background(), statusTime)
	defer cancel()
	s, err := c.node.Status(ctx)
	show.truth(answers, err == nil)
	if err != nil {
		c.log.Warn("no status for a scrape", "error", err)
		return
	}
	show.status(s)
}

// gauges sends gauges to who collects.
type gauges chan<- prometheus.Metric

func (g gauges) value(d *prometheus.Desc, v float64, labels ...string) {
	g <- prometheus.MustNewConstMetric(d, prometheus.GaugeValue, v, labels...)
}

func (g gauges) truth(d *prometheus.Desc, is bool, labels ...string) {
	v := 0.0
	if is {
		v = 1
	}
	g.value(d, v, labels...)
}

// one shows which of some words it is. A word that isn't among them is shown, too.
func (g gauges) one(d *prometheus.Desc, words []string, is string, labels ...string) {
	known := false
	for _, w := range words {
		known = known || w == is
		g.truth(d, w == is, append(labels[:len(labels):len(labels)], w)...)
	}
	if !known {
		g.value(d, 1, append(labels[:len(labels):len(labels)], is)...)
	}
}

func (g gauges) status(s api.Status) {
	g.value(nodeInfo, 1, s.Node)
	g.virtualServers(s.VirtualServers)
	g.value(warnings, float64(len(s.Warnings)))
	g.problems(s.Problems)
	left := 0.0
	if s.Maintenance != nil {
		left = seconds(s.Maintenance.LeftMS)
	}
	g.value(pause, left)
	if s.Protected() {
		g.truth(quorum, s.Quorum)
		if s.Leader != "" {
			g.value(leader, 1, s.Leader)
		}
	}
	for _, c := range s.Certificates {
		if at, err := time.Parse(time.RFC3339, c.Ends); err == nil {
			g.value(certEnds, float64(at.Unix()), c.Section)
		}
	}
	for _, n := range s.Nodes {
		g.machine(n, s.Protected())
		if locks := s.Drain != nil && s.Drain.Node == n.Name; s.Protected() {
			g.truth(drainLock, locks, n.Name)
			g.truth(drainStuck, locks && s.Drain.Stuck, n.Name)
		}
	}
	for _, x := range s.Groups {
		g.group(x)
	}
	g.history(s, time.Now())
	for _, c := range s.Served {
		for _, n := range c.Nodes {
			if n.RenewalAgeMS >= 0 {
				g.value(servedRenewalAge, seconds(n.RenewalAgeMS), c.Cluster, n.Name)
			}
		}
	}
}

// history shows the failovers and restarts. Unlike a counter, the history outlasts a reload.
func (g gauges) history(s api.Status, now time.Time) {
	last, recent := map[string]int64{}, map[[2]string]float64{}
	for _, c := range s.History {
		at, _ := time.Parse(time.RFC3339, c.At)
		for _, name := range groupsOf(s, c) {
			if c.Kind == api.ChangeFailover {
				last[name] = max(last[name], at.Unix())
			}
			if now.Sub(at) < time.Hour {
				recent[[2]string{name, string(c.Kind)}]++
			}
		}
	}
	for _, x := range s.Groups {
		if x.Protection != "vrrp" {
			g.value(lastFailover, float64(last[x.Name]), x.Name)
			g.value(failovers, recent[[2]string{x.Name, string(api.ChangeFailover)}], x.Name)
			g.value(restarts, recent[[2]string{x.Name, string(api.ChangeRestart)}], x.Name)
		}
	}
}

// groupsOf names the groups of a change. The history has room for only some names, so it adds the groups
// whose last move went the same way.
func groupsOf(s api.Status, c api.Change) []string {
	names := slices.Clone(c.Groups)
	for _, g := range s.Groups {
		if len(names) < c.Count && g.Holder == c.To && g.Previous == c.From && !slices.Contains(c.Groups, g.Name) {
			names = append(names, g.Name)
		}
	}
	return names
}

func (g gauges) problems(all []api.Problem) {
	counts := map[api.Code]int{}
	for _, p := range all {
		counts[p.Code]++
	}
	for code, n := range counts {
		g.value(problems, float64(n), string(code))
	}
}

func (g gauges) verdict(group string, v api.Verdict) {
	state := string(cmp.Or(v.State, api.StateUnknown))
	g.one(groupVerdict, verdicts, state, group)
	if v.Cause.Code != "" {
		g.value(groupCause, 1, group, state, string(v.Cause.Code), v.Cause.Node)
	}
}

func (g gauges) machine(n api.Machine, ledger bool) {
	if ledger {
		age := math.Inf(1)
		if n.RenewalAgeMS >= 0 {
			age = seconds(n.RenewalAgeMS)
		}
		g.value(nodeRenewalAge, age, n.Name)
		g.truth(nodeFenced, n.Fenced, n.Name)
		g.truth(nodeBarred, n.Barred, n.Name)
		g.truth(nodeIdle, n.OutOfService != "", n.Name)
		if n.Watchdog != nil {
			g.truth(nodeDog, n.Watchdog.Evidence, n.Name)
		}
	}
	if n.FencePathOK != nil {
		g.truth(nodePath, *n.FencePathOK, n.Name)
	}
	type place struct {
		level  int
		device string
	}
	devices := map[place]api.FencePath{}
	for _, p := range n.FencePaths { // two devices of a level may have the same words; then the worse counts
		at := place{p.Level, p.Device}
		if was, twice := devices[at]; !twice || was.OK {
			devices[at] = p
		}
	}
	for _, p := range devices {
		level := strconv.Itoa(p.Level)
		g.truth(deviceOK, p.OK, n.Name, level, p.Device)
		g.value(deviceAge, seconds(p.CheckAgeMS), n.Name, level, p.Device)
	}
}

func (g gauges) group(x api.Group) {
	g.value(groupInfo, 1, x.Name, x.Protection)
	g.verdict(x.Name, x.Verdict)
	g.one(groupRole, roles, x.Role, x.Name)
	g.truth(groupUp, x.Up, x.Name)
	if !x.Unknown() {
		g.truth(groupHeld, x.Held, x.Name)
	}
	g.truth(groupFailsafe, x.Failsafe, x.Name)
	if x.Protection != "vrrp" {
		g.truth(groupAway, x.Failback != nil, x.Name)
	}
	if x.Holder != "" {
		g.value(groupHolder, 1, x.Name, x.Holder)
	}
	g.value(groupEpoch, float64(x.Epoch), x.Name)
	g.value(groupDeadline, seconds(x.DeadlineMS), x.Name)
	g.truth(groupOpen, len(x.Unprotected) > 0, x.Name)
	g.truth(groupBlocked, x.Blocked != "", x.Name)
	g.truth(groupContest, len(x.Contested) > 0, x.Name)
	g.services(x)
	g.database(x.Name, x.Database)
	for _, c := range x.Checks {
		g.one(checkState, states, c.State, x.Name, c.Name)
		g.truth(checkFailing, c.Failing, x.Name, c.Name)
	}
}

func seconds(ms int64) float64 { return float64(ms) / 1000 }

package scaffold

import (
	"bytes"
	"fmt"
	"slices"
	"strings"

	"github.com/solevip/solevip/cmd/solevip/internal/wire/fencing"
	"github.com/solevip/solevip/config"
)

// notes says what the new cluster will not survive, and what its devices need.
func notes(s *setup, conf config.Config) []string {
	all := []string{}
	add := func(applies bool, format string, args ...any) {
		if applies {
			all = append(all, fmt.Sprintf(format, args...))
		}
	}
	var order []string
	for _, l := range s.plan.levels {
		order = append(order, l.name)
	}
	add(len(order) > 1, "Fencing tries %s. Each level alone must cut all power of a machine.", strings.Join(order, ", then "))
	add(s.Protection == config.ProtectLease && s.Database.Name != "", `With protection: lease, the standby takes over when the primary's lease expires, without a fence.
%s
A fence device, such as a hypervisor's API, prevents that. See docs/choosing.md.`, unfencedRisk)
	add(s.Protection == config.ProtectLease && s.Database.Name == "", `With protection: lease, a holder that loses quorum takes down the VIP before another node
takes it. But the holder is not fenced. Its service may go on writing to shared storage or replicas,
and a paused virtual machine may answer for a few seconds when it resumes.`)
	add(len(fencing.OnlyByBMC(conf)) > 0, `A BMC loses power with its machine. If a holder loses all power, the group stays down until you run
solevip fence confirm. To fail over then, add a switched PDU as a second level (--webhook, --script
or --agent), or add --watchdog --machines physical.`)
	add(s.acceptsDetached, detachedTradeOff)
	add(s.fencesDatabase() && !s.acceptsDetached, "If fencing fails, the database stays down. To avoid that, add --accept %s.\n%s", standbyDetached, detachedTradeOff)
	add(len(s.async) > 0 && !s.ledger.elsewhere() && 2*(len(s.Nodes())-len(s.async)-1) <= len(s.Nodes()), `An asynchronous member votes. Without %s no failover is possible, and the primary serves only while every
other member runs. To avoid that, add arbiters; see "An asynchronous member" in docs/database-replicas.md.`, strings.Join(s.async, " and "))
	add(s.Protection == config.ProtectLease && s.machines == "" && conf.Timing.TTL < config.LongTTL,
		`The ttl is %v: a holder that pauses for longer loses the group. A snapshot or a live migration can pause
a virtual machine that long, so use --machines virtual there. A failover after a crash takes about one ttl.`,
		conf.Timing.TTL)
	add(s.Protection == config.ProtectFence && s.plan.watchdog != "" && s.evidence == nil && s.machines == "",
		`The watchdog is armed, but its reset does not count as fencing, because a paused virtual machine is
not reset. If the members are physical machines, give --machines physical to count it.`)
	add(s.acceptsWatchdog(), `The watchdog counts as fencing: a failed holder is assumed to be reset after about %v,
without a check. That is unsafe with shared storage, or if a machine may be paused.
Each member needs %s (see wdctl); softdog does not count.`, conf.Timing.TTL*3/2, s.plan.watchdog)
	add(s.acceptsWatchdog() && s.machines != physical && len(order) == 0,
		`A virtual machine's reboot does not count as fencing, because a hypervisor could run it twice. If a holder
boots before the failover, run solevip fence confirm. To avoid that, add a power device.`)
	add(len(s.plan.staysOff) > 0, "A fenced machine stays off, because a device can't power it on. A webhook needs {action} for that.")
	for _, l := range s.plan.levels {
		add(l.name == "agent", "Install the fence agent on every member. Debian's package is fence-agents.")
		add(l.name == "script" && ignoresTarget(l), `The script gets the same arguments for two members, and does not mention SOLEVIP_TARGET. It may
switch the wrong machine. Give --script-args HOSTNAME=ARG,HOSTNAME=ARG.`)
		add(l.usesSystemCAs(), `The members will refuse a self-signed certificate of the %s device. To trust one, give
--%[1]s-ca or --%[1]s-fingerprint. This command prints the fingerprint, after the "=":
  openssl s_client -connect ADDRESS:443 </dev/null | openssl x509 -noout -fingerprint -sha256`, l.name)
	}
	return all
}

// ignoresTarget reports whether a level's script has no apparent way to tell two members apart.
func ignoresTarget(l *level) bool {
	return slices.ContainsFunc(l.devices, func(d *device) bool {
		twin := func(other *device) bool { return other.target != d.target && slices.Equal(other.fields, d.fields) }
		return slices.ContainsFunc(l.devices, twin) && !bytes.Contains(d.files[0].content, []byte("SOLEVIP_TARGET"))
	})
}

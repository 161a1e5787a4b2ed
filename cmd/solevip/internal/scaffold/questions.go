package scaffold

import (
	"cmp"
	"errors"
	"fmt"
	"net/netip"
	"os"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/solevip/solevip/cmd/solevip/internal/cli"
	"github.com/solevip/solevip/cmd/solevip/internal/hint"
	"github.com/solevip/solevip/cmd/solevip/internal/wire/fencing"
	"github.com/solevip/solevip/config"
	"github.com/solevip/solevip/config/keepalived"
	"github.com/solevip/solevip/internal/dbkind"
)

// setup holds the answers that describe a new cluster.
type setup struct {
	Cluster, Group, Interface string
	Members, Arbiters         []host
	VIP                       netip.Prefix
	VRID                      uint8
	Protection                config.Protection
	Database                  dbkind.Kind // without a name if the group has none

	databasePassword []byte // empty if the login needs none
	async            []string
	nodePort         uint16 // zero: none
	portByFlag       bool   // so no VIP is asked for
	acceptsDetached  bool
	etcdByAnswer     bool // so its settings are asked; those of --etcd are only flags

	imported *keepalived.Protected // the groups of an import, in place of the one above

	machines string        // physical, virtual, or "" if unknown
	ttl      time.Duration // zero: the default
	evidence *bool         // whether the watchdog's reset counts as fencing; nil if the user has not said

	dir      string // to write to
	terminal bool
	guided   bool // a person at a terminal describes the group, so optional settings are asked, too
	ledger   ledger
	plan     plan
	sources  sources
	agents   *fencing.Agents
}

const (
	physical = "physical"
	virtual  = "virtual"
)

// host is a node and its address.
type host struct{ Name, Address string }

// acceptsWatchdog reports whether a reset counts as fencing. Unless the user says so, it counts only on
// physical machines: a paused virtual machine is not reset, and resumes with its services running.
func (s *setup) acceptsWatchdog() bool {
	counts := s.machines == physical
	if s.evidence != nil {
		counts = *s.evidence
	}
	return s.Protection == config.ProtectFence && s.plan.watchdog != "" && counts
}

// hasOnlyWatchdog reports whether the members are fenced, and by nothing but their watchdog.
func (s *setup) hasOnlyWatchdog() bool {
	return s.Protection == config.ProtectFence && s.plan.watchdog != "" && len(s.plan.levels) == 0
}

// needsMachines reports whether to ask for the type of the machines. Otherwise the daemons find it out.
func (s *setup) needsMachines() bool {
	matters := s.plan.watchdog != "" || s.Protection == config.ProtectLease || s.nodePort != 0
	return s.guided && matters || s.terminal && s.hasOnlyWatchdog()
}

// Nodes are the members and the arbiters.
func (s *setup) Nodes() []host { return slices.Concat(s.Members, s.Arbiters) }

// question is one setting of init. Its flag and its answer are written alike.
type question struct {
	flag, text string
	intro      string      // shown before the question at a terminal
	suggested  string      // what an empty answer means
	needed     func() bool // nil: always
	parse      func(answer string) error
	followUps  []question // asked after the answer, if they are needed
}

func (s *setup) questions() []question {
	cluster := question{flag: "cluster", text: "name of the cluster", parse: parseName(&s.Cluster)}
	if s.ledger.arbitersOnly {
		return []question{cluster, {flag: "arbiters", text: "three or five arbiters, as HOSTNAME=IP,HOSTNAME=IP", parse: parseHosts(&s.Arbiters)}}
	}
	return []question{
		cluster,
		{flag: "members", intro: membersIntro, text: "nodes that may hold the VIP, as HOSTNAME=IP,HOSTNAME=IP, the preferred one first", parse: s.parseMembers},
		{flag: "arbiters", text: "node that only votes, as HOSTNAME=IP, or the word etcd; two members need either for quorum",
			parse: s.parseArbiters, followUps: s.etcdQuestions(),
			needed: func() bool { return len(s.Members) < 3 && !s.ledger.elsewhere() }},
		{flag: "group", text: "name of the service behind the VIP, such as mysql", parse: parseName(&s.Group)},
		{flag: "vip", intro: vipIntro, text: "virtual IP, such as 10.0.0.100/24", parse: s.parseVIP, needed: func() bool { return !s.portByFlag }},
		{flag: "node-port", text: "unused TCP port for a database's clients, such as 5000; it is open only on the primary", parse: s.parseNodePort, needed: func() bool { return !s.VIP.IsValid() }},
		{flag: "interface", text: "network interface on the members, such as eth0", parse: func(text string) error { s.Interface = text; return nil }, needed: func() bool { return s.VIP.IsValid() }},
		{flag: "protection", intro: protectionMenu, text: "protection: fence, or its devices (ipmi, redfish, webhook, script, agent, watchdog), or lease if you have no device", suggested: "fence", parse: s.parseProtection, needed: func() bool { return s.Protection == "" }},
		{flag: "machines", intro: machinesIntro, text: "type of the members' machines: physical or virtual",
			parse: s.parseMachines, needed: s.needsMachines},
		{flag: "watchdog-evidence", text: "count the watchdog's reset as fencing: yes, or no to only arm it",
			suggested: "yes", parse: s.parseEvidence,
			needed: func() bool { return s.guided && s.acceptsWatchdog() && len(s.plan.levels) > 0 }},
		{flag: "database", intro: databaseIntro, text: "database to fail over: " + strings.Join(dbkind.Names(), ", ") + " or " + none, suggested: none, parse: s.parseDatabase, needed: func() bool { return s.guided || s.nodePort != 0 }},
		{flag: "accept", intro: "\n" + detachedTradeOff + "\n\n", text: "fail over when no fence device answers: " + standbyDetached + " or no", suggested: "no", parse: s.parseAccept, needed: func() bool { return s.guided && s.fencesDatabase() && !s.acceptsWatchdog() }},
		{flag: "async", text: "members that never become the synchronous standby, such as one in another site", parse: s.parseAsync, needed: func() bool { return false }},
		{flag: "database-password-file", text: "file with the password of the database's root or postgres, if the login on its socket needs one", parse: s.parseDatabasePassword, needed: func() bool { return false }},
	}
}

func (s *setup) addFlags(c *cobra.Command) {
	c.Flags().SortFlags = false
	for _, q := range s.questions() {
		c.Flags().Var(new(listFlag), q.flag, q.text)
	}
	c.Flags().DurationVar(&s.ttl, "ttl", 0, "how long a holder may pause before a failover begins "+
		"(default: 3s, 4s on etcd, 10s on virtual machines or with a watchdog)")
	c.Flags().Uint8Var(&s.VRID, "vrid", 0, "VRRP router ID, unique on the network (default: the last byte of the virtual IP)")
	s.plan.addFlags(c)
	s.ledger.addFlags(c)
}

// listFlag is a flag whose values add up to a list, so that a second one never replaces the first.
type listFlag []string

func (j *listFlag) Set(text string) error { *j = append(*j, text); return nil }

func (j *listFlag) String() string { return strings.Join(*j, ",") }

func (j *listFlag) Type() string { return "string" }

// complete parses the flags, and asks for the settings that they leave open.
func (s *setup) complete(c *cobra.Command) error {
	if err := s.ledger.checkFlags(c); err != nil {
		return cli.UsageError(err)
	}
	s.terminal = cli.IsTerminal(c.InOrStdin()) // before ask puts a buffer in front of it
	s.guided = s.terminal && !c.Flags().Changed("group") && (c.Flags().Lookup("group") != nil || !c.Flags().Changed("members"))
	s.portByFlag = c.Flags().Changed("node-port")
	if s.plan.chosen() {
		s.Protection = config.ProtectFence
	}
	for _, q := range s.questions() {
		flag := c.Flags().Lookup(q.flag)
		if flag == nil { // import has no flags for a group
			continue
		}
		if flag.Changed {
			if err := q.parse(flag.Value.String()); err != nil {
				return cli.UsageError(fmt.Errorf("--%s: %w", q.flag, err))
			}
		} else if q.needed == nil || q.needed() {
			if s.terminal {
				fmt.Fprint(c.ErrOrStderr(), cli.Fit(c.ErrOrStderr(), q.intro))
			}
			if err := q.ask(c); err != nil {
				return err
			}
		}
		for _, next := range q.followUps {
			if !next.needed() {
				continue
			}
			if err := next.ask(c); err != nil {
				return err
			}
		}
		s.dir = cmp.Or(s.dir, s.Cluster)
		if _, err := os.Lstat(s.dir); err == nil && s.terminal { // before a person types the other answers in vain
			return existsAlready(s.dir)
		}
	}
	if !s.VIP.IsValid() && (s.Interface != "" || s.VRID != 0) {
		return cli.UsageError(errors.New("--interface and --vrid need --vip; leave them out for only a --node-port"))
	}
	if s.hasOnlyWatchdog() && s.evidence == nil && s.machines != physical {
		return cli.UsageError(hint.With(
			errors.New("a watchdog alone fences only physical machines, because a paused virtual one is not reset"),
			"give --machines physical if that is true; otherwise add a fence device, or give --protection lease"))
	}
	if s.machines == virtual && s.Protection == config.ProtectLease { // the default is long only with fencing
		s.ttl = cmp.Or(s.ttl, config.LongTTL)
	}
	return nil
}

// ask repeats a question until the answer is usable.
func (q question) ask(c *cobra.Command) error {
	prompt := strings.ToUpper(q.text[:1]) + q.text[1:]
	if q.suggested != "" {
		prompt += " [" + q.suggested + "]"
	}
	for {
		answer, err := cli.Ask(c, prompt+":")
		if err != nil {
			return unanswered(c, q.flag)
		}
		if answer = cmp.Or(answer, q.suggested); answer == "" {
			continue
		}
		if err = q.parse(answer); err == nil {
			return nil
		}
		fmt.Fprintln(c.ErrOrStderr(), "! "+err.Error())
	}
}

func unanswered(c *cobra.Command, flag string) error {
	fmt.Fprintln(c.ErrOrStderr())
	return cli.UsageError(hint.With(errors.New("no answer; nothing was written"), "in a script, give --"+flag+"; see "+c.CommandPath()+" --help"))
}

var plainName = regexp.MustCompile(`^[A-Za-z0-9][\w.-]*$`)

func parseName(to *string) func(string) error {
	return func(text string) error {
		if !plainName.MatchString(text) {
			return fmt.Errorf("%q is not a name: use letters, digits, hyphens and underscores", text)
		}
		*to = text
		return nil
	}
}

// isAddress reports whether a text is an IP address, with or without a port.
func isAddress(text string) bool {
	_, alone := netip.ParseAddr(text)
	_, withPort := netip.ParseAddrPort(text)
	return alone == nil || withPort == nil
}

func parseHosts(to *[]host) func(string) error {
	return func(text string) error {
		*to = nil
		for pair := range strings.FieldsSeq(strings.ReplaceAll(text, ",", " ")) {
			name, address, _ := strings.Cut(pair, "=")
			if !plainName.MatchString(name) || !isAddress(address) {
				return fmt.Errorf("%q is not a host name and an IP address, such as db1=10.0.0.5", pair)
			}
			*to = append(*to, host{name, address})
		}
		return nil
	}
}

const membersIntro = `
A failover needs a quorum. Three members have their own, unless you run init
with --etcd. For two members, the next question offers an arbiter or etcd.

`

func (s *setup) parseMembers(text string) error {
	if err := parseHosts(&s.Members)(text); err != nil {
		return err
	}
	if len(s.Members) < 2 {
		return errors.New("a failover needs at least two members")
	}
	return nil
}

func (s *setup) parseVIP(text string) (err error) {
	if strings.EqualFold(text, none) {
		return nil
	}
	if a, err := netip.ParseAddr(text); err == nil {
		text += "/" + strconv.Itoa(a.BitLen())
	}
	if s.VIP, err = netip.ParsePrefix(text); err != nil {
		return fmt.Errorf("%q is not an IP address, such as 10.0.0.100/24", text)
	}
	s.VRID = cmp.Or(s.VRID, s.VIP.Addr().As16()[15], 255)
	return nil
}

func (s *setup) parseProtection(text string) (err error) {
	s.Protection, err = s.plan.choose(text)
	return err
}

func (s *setup) parseEvidence(text string) error {
	text = strings.ToLower(text)
	yes := slices.Contains([]string{"yes", "y", "true", "on"}, text)
	switch {
	case !yes && !slices.Contains([]string{"no", "n", "false", "off"}, text):
		return fmt.Errorf("write yes or no, not %q", text)
	case s.plan.watchdog == "":
		return errors.New("needs --watchdog")
	}
	s.evidence = &yes
	return nil
}

const machinesIntro = `
A holder that pauses for longer than the ttl counts as failed. Snapshots and
live migrations pause virtual machines, so these get a ttl of 10s instead of 3s.
A failover after a crash takes that long. A watchdog's reset counts as fencing
only on physical machines.

`

func (s *setup) parseMachines(text string) error {
	if s.machines = strings.ToLower(text); s.machines != physical && s.machines != virtual {
		return fmt.Errorf("write physical or virtual, not %q", text)
	}
	return nil
}

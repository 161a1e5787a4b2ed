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

	"github.com/spf13/cobra"
	"golang.org/x/term"

	"github.com/solevip/solevip/cmd/solevip/internal/cli"
	"github.com/solevip/solevip/cmd/solevip/internal/hint"
	"github.com/solevip/solevip/config"
	"github.com/solevip/solevip/internal/dbkind"
)

// setup holds the answers that describe a new cluster.
type setup struct {
	Cluster, Group, Interface string
	Members, Arbiters, BMCs   []host
	VIP                       netip.Prefix
	VRID                      uint8
	Protection                config.Protection
	BMCUser                   string
	Database                  dbkind.Kind // without a name if the group has none

	guided       bool // a person at a terminal describes the group, so optional settings are asked, too
	ledger       ledger
	passwordFile string
	passwords    map[string][]byte // of the BMCs, by member
}

// host is a node, and its own address or that of its BMC.
type host struct{ Name, Address string }

// Nodes are the members and the arbiters.
func (s *setup) Nodes() []host { return slices.Concat(s.Members, s.Arbiters) }

// question is one setting of init. Its flag and its answer are written alike.
type question struct {
	flag, text string
	suggested  string      // what an empty answer means
	needed     func() bool // nil: always
	parse      func(answer string) error
}

func (s *setup) questions() []question {
	fenced := func() bool { return s.Protection == config.ProtectFence }
	cluster := question{flag: "cluster", text: "name of the cluster", parse: parseName(&s.Cluster)}
	if s.ledger.arbitersOnly {
		return []question{cluster, {flag: "arbiters", text: "three or five arbiters, as HOSTNAME=IP,HOSTNAME=IP", parse: parseHosts(&s.Arbiters)}}
	}
	return []question{
		cluster,
		{flag: "members", text: "nodes that may hold the VIP, as HOSTNAME=IP,HOSTNAME=IP, the preferred one first", parse: s.parseMembers},
		{flag: "arbiters", text: "node that only votes, as HOSTNAME=IP; two members need one for quorum", parse: parseHosts(&s.Arbiters), needed: func() bool { return len(s.Members) < 3 && !s.ledger.elsewhere() }},
		{flag: "group", text: "name of the service behind the VIP, such as mysql", parse: parseName(&s.Group)},
		{flag: "vip", text: "virtual IP, such as 10.0.0.100/24", parse: s.parseVIP},
		{flag: "interface", text: "network interface on the members, such as eth0", parse: func(text string) error { s.Interface = text; return nil }},
		{flag: "protection", text: "protection: fence (powers off a failed node by IPMI) or lease (needs no device, not for databases)", suggested: "fence", parse: s.parseProtection, needed: func() bool { return s.Protection == "" }},
		{flag: "ipmi", text: "each member's BMC, as HOSTNAME=IP,HOSTNAME=IP", parse: s.parseBMCs, needed: fenced},
		{flag: "ipmi-user", text: "user name on the BMCs", parse: func(text string) error { s.BMCUser = text; return nil }, needed: fenced},
		{flag: "database", text: "database behind the VIP: " + strings.Join(dbkind.Names(), ", ") + " or " + noDatabase, suggested: noDatabase, parse: s.parseDatabase, needed: func() bool { return s.guided && fenced() }},
	}
}

func (s *setup) addFlags(c *cobra.Command) {
	c.Flags().SortFlags = false
	for _, q := range s.questions() {
		c.Flags().Var(new(listFlag), q.flag, q.text)
	}
	c.Flags().StringVar(&s.passwordFile, "ipmi-password-file", "", "file with the BMCs' password; {node} in its name stands for each member")
	c.Flags().Uint8Var(&s.VRID, "vrid", 0, "VRRP router ID, unique on the network (default: the last byte of the virtual IP)")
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
	terminal := cli.IsTerminal(c.InOrStdin()) // before ask puts a buffer in front of it
	s.guided = terminal && !c.Flags().Changed("group")
	if c.Flags().Changed("ipmi") {
		s.Protection = config.ProtectFence
	}
	for _, q := range s.questions() {
		if flag := c.Flags().Lookup(q.flag); flag.Changed {
			if err := q.parse(flag.Value.String()); err != nil {
				return cli.UsageError(fmt.Errorf("--%s: %w", q.flag, err))
			}
		} else if q.needed == nil || q.needed() {
			if err := q.ask(c); err != nil {
				return err
			}
		}
	}
	return s.readPasswords(c, terminal)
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
		fmt.Fprintln(c.ErrOrStderr(), " ", err)
	}
}

func unanswered(c *cobra.Command, flag string) error {
	fmt.Fprintln(c.ErrOrStderr())
	return cli.UsageError(hint.With(errors.New("no answer; nothing was written"), "in a script, give --"+flag+"; see solevip init --help"))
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

func parseHosts(to *[]host) func(string) error {
	return func(text string) error {
		*to = nil
		for pair := range strings.FieldsSeq(strings.ReplaceAll(text, ",", " ")) {
			name, address, _ := strings.Cut(pair, "=")
			_, alone := netip.ParseAddr(address)
			_, withPort := netip.ParseAddrPort(address)
			if !plainName.MatchString(name) || alone != nil && withPort != nil {
				return fmt.Errorf("%q is not a host name and an IP address, such as db1=10.0.0.5", pair)
			}
			*to = append(*to, host{name, address})
		}
		return nil
	}
}

func (s *setup) parseMembers(text string) error {
	if err := parseHosts(&s.Members)(text); err != nil {
		return err
	}
	if len(s.Members) < 2 {
		return errors.New("a failover needs at least two members")
	}
	return nil
}

func (s *setup) parseBMCs(text string) error {
	if s.Protection != config.ProtectFence {
		return errors.New("protection lease uses no BMC; leave out one of the two flags")
	}
	if err := parseHosts(&s.BMCs)(text); err != nil {
		return err
	}
	for _, m := range s.Members {
		if !slices.ContainsFunc(s.BMCs, func(bmc host) bool { return bmc.Name == m.Name }) {
			return fmt.Errorf("the BMC of %s is missing", m.Name)
		}
	}
	if len(s.BMCs) != len(s.Members) {
		return errors.New("name one BMC for each member, and none for other nodes")
	}
	return nil
}

func (s *setup) parseVIP(text string) (err error) {
	if a, err := netip.ParseAddr(text); err == nil {
		text += "/" + strconv.Itoa(a.BitLen())
	}
	if s.VIP, err = netip.ParsePrefix(text); err != nil {
		return fmt.Errorf("%q is not an IP address, such as 10.0.0.100/24", text)
	}
	s.VRID = cmp.Or(s.VRID, s.VIP.Addr().As16()[15], 255)
	return nil
}

func (s *setup) parseProtection(text string) error {
	s.Protection = config.Protection(strings.ToLower(text))
	if s.Protection != config.ProtectFence && s.Protection != config.ProtectLease {
		return fmt.Errorf("write fence or lease, not %q", text)
	}
	return nil
}

const noDatabase = "none"

func (s *setup) parseDatabase(text string) error {
	if text = strings.ToLower(text); text == noDatabase {
		return nil
	}
	kind, err := dbkind.Lookup(text)
	if err != nil {
		return err
	}
	if s.Protection != config.ProtectFence {
		return errors.New("a database needs protection fence: give --ipmi, or add another fence device and the database to the configuration afterwards")
	}
	s.Database = kind
	return nil
}

// readPasswords reads each file once, because it may be a pipe.
func (s *setup) readPasswords(c *cobra.Command, terminal bool) (err error) {
	s.passwords = map[string][]byte{}
	files := map[string][]byte{}
	for _, bmc := range s.BMCs {
		path := strings.ReplaceAll(s.passwordFile, "{node}", bmc.Name)
		password, read := files[path]
		switch {
		case path == "":
			if password, err = askSecret(c, terminal, fmt.Sprintf("Password of %s on the BMC of %s:", s.BMCUser, bmc.Name)); err != nil {
				return unanswered(c, "ipmi-password-file")
			}
		case !read:
			if password, err = config.Read(path); err != nil {
				return fmt.Errorf("--ipmi-password-file: %w", cmp.Or(errors.Unwrap(err), err))
			}
		}
		files[path], s.passwords[bmc.Name] = password, password
	}
	return nil
}

// askSecret asks a question without echoing the answer.
func askSecret(c *cobra.Command, terminal bool, question string) ([]byte, error) {
	if !terminal {
		text, err := cli.Ask(c, question)
		return []byte(text), err
	}
	fd := int(os.Stdin.Fd())
	state, err := term.GetState(fd)
	if err != nil {
		return nil, err
	}
	defer term.Restore(fd, state) // after Ctrl-C the echo is still off
	defer fmt.Fprintln(c.ErrOrStderr())
	fmt.Fprint(c.ErrOrStderr(), question, " ")
	return cli.Interruptible(c.Context(), func() ([]byte, error) { return term.ReadPassword(fd) })
}

package lab

import (
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"slices"
	"strings"
)

// Cut is a fault of the switch: frames that come from one port aren't forwarded to another, or
// VRRP is dropped everywhere. The machines' own kernels, and so any rules of a daemon, aren't touched.
type Cut struct {
	From string `json:"from,omitempty"`
	To   string `json:"to,omitempty"`
	VRRP bool   `json:"vrrp,omitempty"`
	Loss int    `json:"loss,omitempty"` // so many of 100 frames are dropped, by chance; all unless given
}

func (c Cut) String() string {
	if c.VRRP {
		return "VRRP, everywhere"
	}
	return c.share() + c.From + " -> " + c.To
}

func (c Cut) share() string {
	if c.Loss == 0 {
		return ""
	}
	return fmt.Sprintf("%d %% of ", c.Loss)
}

// OneWay stops what one port sends to another.
func OneWay(from, to string) []Cut { return []Cut{{From: from, To: to}} }

// Between stops both directions.
func Between(a, b string) []Cut { return []Cut{{From: a, To: b}, {From: b, To: a}} }

// Lossy loses so many of 100 frames in both directions.
func Lossy(a, b string, percent int) []Cut {
	return []Cut{{From: a, To: b, Loss: percent}, {From: b, To: a, Loss: percent}}
}

// FromPeers parts a machine from the other machines. Clients and BMCs still reach it, and it them.
func (o Options) FromPeers(node string) []Cut {
	var cuts []Cut
	for _, n := range o.Machines() {
		if n.Name != node {
			cuts = append(cuts, Between(node, n.Name)...)
		}
	}
	return cuts
}

// FromAll parts a port from everything.
func (o Options) FromAll(name string) []Cut {
	var cuts []Cut
	for _, p := range o.ports() {
		if p.name != name {
			cuts = append(cuts, Between(name, p.name)...)
		}
	}
	return cuts
}

// NoVRRP stops protocol 112 everywhere, as a firewall does that nobody told of it.
func NoVRRP() []Cut { return []Cut{{VRRP: true}} }

// BMCPort is the name of the port of a member's BMC.
func BMCPort(member string) string { return member + bmcSuffix }

// Cuts lists the cuts in force.
func (l *Lab) Cuts() ([]Cut, error) {
	text, err := os.ReadFile(l.path("cuts.json"))
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	if err != nil {
		return nil, err
	}
	var cuts []Cut
	err = json.Unmarshal(text, &cuts)
	return cuts, err
}

// Cut adds cuts to those in force.
func (l *Lab) Cut(cuts ...Cut) error {
	for _, c := range cuts {
		if err := l.check(c); err != nil {
			return err
		}
	}
	return l.changeCuts("cut", cuts, func(old []Cut) []Cut {
		for _, c := range cuts {
			if !slices.Contains(old, c) {
				old = append(old, c)
			}
		}
		return old
	})
}

// Heal ends these cuts; without any, all.
func (l *Lab) Heal(cuts ...Cut) error {
	return l.changeCuts("heal", cuts, func(old []Cut) []Cut {
		if len(cuts) == 0 {
			return nil
		}
		return slices.DeleteFunc(old, func(c Cut) bool { return slices.Contains(cuts, c) })
	})
}

func (o Options) check(c Cut) error {
	if c.VRRP {
		return nil
	}
	for _, name := range []string{c.From, c.To} {
		if !slices.ContainsFunc(o.ports(), func(p port) bool { return p.name == name }) {
			return fmt.Errorf("port %q: the switch has %s", name, listed(o.ports(), func(p port) string { return p.name }))
		}
	}
	return nil
}

func (l *Lab) changeCuts(verb string, cuts []Cut, change func([]Cut) []Cut) error {
	return l.locked(func() error {
		old, err := l.Cuts()
		if err != nil {
			return err
		}
		l.tell("", strings.TrimSpace(verb+" "+Describe(cuts)))
		now := change(old)
		if err := l.platform().setCuts(now); err != nil {
			return fmt.Errorf("cut cables: %w", err)
		}
		return l.write("cuts.json", now)
	})
}

// Describe says which cuts, merging the two directions of a cut.
func Describe(cuts []Cut) string {
	if len(cuts) == 0 {
		return "everything"
	}
	var words []string
	for _, c := range cuts {
		back := Cut{From: c.To, To: c.From, Loss: c.Loss}
		switch both := !c.VRRP && slices.Contains(cuts, back); {
		case both && c.From < c.To:
			words = append(words, c.share()+c.From+" <-> "+c.To)
		case !both:
			words = append(words, c.String())
		}
	}
	return strings.Join(words, ", ")
}

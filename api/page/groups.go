package page

import (
	"fmt"
	"slices"
	"time"

	"github.com/solevip/solevip/api"
)

// group is who has a group, since when, and why not, if nobody has.
type group struct {
	api.Group
	mark
	Who   string
	Since moment
	Why   string
}

// At lists the addresses, which is what people come with.
func (g group) At() string { return listed(g.Addresses) }

func newGroup(s api.Status, g api.Group, now time.Time) group {
	x := group{Group: g, mark: no, Who: "nobody", Since: newMoment(g.Since, now)}
	if g.Held || !s.Quorum && g.Holder != "" && g.Suspect == "" {
		x.Who = "by " + g.Holder
	}
	switch {
	case g.Unknown():
		x.mark, x.Who, x.Why = unknown, "not known here", s.Node+" receives no adverts for it; ask a member"
	case g.Protection != "vrrp" && !s.Quorum:
		x.mark, x.Why, x.Since = unknown, fmt.Sprintf("when %s last had a quorum", s.Node), moment{}
	case g.Held:
		x.mark, x.Why = yes, besides(s, g)
	default:
		x.Why = brief(whyNot(s, g))
	}
	return x
}

// whyNot is why nobody holds a group.
func whyNot(s api.Status, g api.Group) string {
	may := g.Suspect + " may still have its addresses up"
	fencer := fencerOf(s, g.Suspect)
	switch {
	case g.Suspect != "" && s.Maintenance != nil:
		return may + ", and is not fenced during the maintenance"
	case g.Suspect != "" && fencer != "":
		return fmt.Sprintf("%s; %s is fencing it", may, fencer)
	case g.Suspect != "" && spared(s, g):
		return may + ", and is not fenced: see what needs a human"
	case g.Suspect != "" && g.Blocked != "":
		return may + ", and could not be fenced"
	case g.Suspect != "" && g.Holder != "":
		return fmt.Sprintf("%s; %s takes it once that is ruled out", may, g.Holder)
	case g.Suspect != "":
		return may
	case g.Holder == s.Node:
		return "its addresses are not up yet: " + g.Reason
	case g.Holder != "":
		return g.Holder + " has claimed it, and its addresses are not up"
	case g.Role == "arbiter": // the rule that matched is a member's
		return "no member has taken it; solevip status on a member says why"
	}
	return g.Reason
}

// besides is what else is to know of a group that is held.
func besides(s api.Status, g api.Group) string {
	switch {
	case g.Next != "" && g.Next != g.Holder:
		return "it is moving to " + g.Next
	case g.Role == "fault":
		return fmt.Sprintf("%s can't take it over: %s", s.Node, brief(g.Reason))
	}
	return ""
}

const (
	// unfolded is how many groups are listed one by one: the other answers must not be far below.
	unfolded = 12
	// few are listed one by one nevertheless.
	few = 3
)

// bundle is some groups. Where they are folded the same is to be said of all: that is shown once, and they are counted until somebody asks.
type bundle struct {
	mark
	Who, Why string
	Groups   []group
	Folded   bool
}

// bundles puts together what is alike, where there are many groups.
func bundles(groups []group) []bundle {
	if len(groups) <= unfolded {
		return []bundle{{Groups: groups}}
	}
	var out []bundle
	for _, g := range groups {
		i := slices.IndexFunc(out, func(b bundle) bool { return b.mark == g.mark && b.Who == g.Who && b.Why == g.Why })
		if i < 0 {
			i = len(out)
			out = append(out, bundle{mark: g.mark, Who: g.Who, Why: g.Why})
		}
		out[i].Groups = append(out[i].Groups, g)
	}
	for i, b := range out {
		if out[i].Folded = len(b.Groups) > few; out[i].Folded {
			for j := range b.Groups {
				b.Groups[j].Why = ""
			}
		}
	}
	return out
}

// held answers the first question for all groups.
func held(groups []group) answer {
	of := map[mark][]string{}
	for _, g := range groups {
		of[g.mark] = append(of[g.mark], g.Name)
	}
	switch all := len(groups); {
	case all == 0:
		return answer{mark: none, Text: "No groups here", More: "This cluster keeps the ledgers of other clusters."}
	case len(of[no]) == all && all > 1:
		return answer{mark: no, Text: fmt.Sprintf("None of the %d groups is held", all)}
	case len(of[no]) > 0:
		return answer{mark: no, Text: listed(of[no]) + plural(len(of[no]), " is", " are") + " not held"}
	case len(of[unknown]) > 0:
		return answer{mark: unknown, Text: "Can't tell who holds " + listed(of[unknown])}
	case all > few:
		return answer{mark: yes, Text: fmt.Sprintf("All %d groups are held", all)}
	}
	return answer{mark: yes, Text: listed(of[yes]) + plural(len(of[yes]), " is", " are") + " held"}
}

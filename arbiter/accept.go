package arbiter

import (
	"slices"
	"strings"
)

// Accept is which evidence suffices for a group, as sorted words with commas between; empty is the
// default: everything but [Expired], [WatchdogAssumed], [StandbyDetached] and [NewBootAnywhere]. It is a text so that groups compare.
type Accept string

// NewBootAnywhere is a word of an [Accept] alone: a new boot counts as [NewBoot] also where nothing says that it is
// on the machine of the old one. Virtual machines can't say so.
const NewBootAnywhere Evidence = "new-boot-anywhere"

// always are the kinds that can't be left out: without them a suspect that is certainly harmless
// would block the group for ever. In version 1 of the ledger a new boot was one more.
var always = []Evidence{Released, PowerOffVerified}

func (r Record) always() []Evidence {
	if !r.AtLeast(withMachines) {
		return []Evidence{Released, NewBoot, PowerOffVerified}
	}
	return always
}

// AcceptOf is the policy that accepts these kinds.
func AcceptOf(kinds ...Evidence) Accept {
	words := make([]string, len(kinds))
	for i, k := range kinds {
		words[i] = string(k)
	}
	slices.Sort(words)
	a := Accept(strings.Join(slices.Compact(words), ","))
	if a == usual {
		return ""
	}
	return a
}

// usual is the default in words.
const usual Accept = "new-boot,operator-attested,power-off-verified,released"

// Takes reports whether a kind suffices.
func (a Accept) Takes(e Evidence) bool {
	if a == "" {
		return e == OperatorAttested || e == NewBoot || slices.Contains(always, e)
	}
	return slices.Contains(strings.Split(string(a), ","), string(e))
}

// complete reports whether nothing is left out that can't be.
func (r Record) complete(a Accept) bool {
	return !slices.ContainsFunc(r.always(), func(e Evidence) bool { return !a.Takes(e) })
}

// bothAccept is what two policies accept.
func (r Record) bothAccept(a, b Accept) Accept {
	kinds := append(slices.Clone(always), NewBoot, OperatorAttested, WatchdogAssumed, StandbyDetached)
	if r.AtLeast(withMachines) {
		kinds = append(kinds, NewBootAnywhere)
	}
	return AcceptOf(slices.DeleteFunc(kinds, func(e Evidence) bool { return !a.Takes(e) || !b.Takes(e) })...)
}

// settles reports whether an evidence about a boot would free any group of it, or there is none to
// free.
func (r Record) settles(b Boot, e Evidence) bool {
	any := false
	for _, g := range r.Groups {
		if g.Holder == b || g.Suspect == b {
			any = true
			if g.Accept.Takes(e) {
				return true
			}
		}
	}
	return !any
}

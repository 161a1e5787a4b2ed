package main

import (
	"cmp"
	"time"

	"github.com/solevip/solevip/api"
	"github.com/solevip/solevip/api/page"
	"github.com/solevip/solevip/database/logincheck"
	"github.com/solevip/solevip/internal/problem"
	"github.com/solevip/solevip/internal/text/printable"
)

// loginWarnings words the comparison of the members for db init on a node. The primary is "" before
// the first db init. Only an established primary reports the keys that a replica's db init copies.
func loginWarnings(g logincheck.Group, primary, node string, err error) (out []string) {
	if err != nil {
		out = append(out, "what clients need to log in on "+node+" could not be read: "+err.Error())
	}
	g.Primary = cmp.Or(primary, node)
	for _, w := range g.Compare(time.Now()) {
		if w.Code == problem.KeysNotCopied && node != primary {
			continue
		}
		text := api.Problem{What: w.What, Remedy: w.Remedy, Command: w.Command}.String()
		if w.Command != "" { // the text ends with it
			text = page.Task{Command: text, RunOn: w.Node}.CommandAt(node)
		}
		out = append(out, printable.Line(text))
	}
	if g.CachesLogins() {
		out = append(out, logincheck.CacheAdvice)
	}
	return out
}

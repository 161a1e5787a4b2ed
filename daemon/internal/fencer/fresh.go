package fencer

import (
	"maps"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/solevip/solevip/arbiter"
	"github.com/solevip/solevip/daemon/internal/findings"
	"github.com/solevip/solevip/daemon/internal/snapshot"
)

// FreshChecks lets a node have its own fence devices checked before an unattended step, because the
// last periodic check may be a minute old. Only other nodes can do that, so the request and their
// answers travel in the beats. The zero value is ready.
type FreshChecks struct {
	request  string        // this node's, or ""
	wantedAt time.Duration // when it was last needed
	// These have the other nodes' requests: those whose check has begun, and has passed.
	begun, passed map[string]string
}

// The keys of the lines in [arbiter.Node.Ranks]. They sort before every group's name, and no name has
// a space, so older releases never look them up.
const requestKey, answerKey = " fence", " fence of "

// withFreshChecks is the version of the ledger whose release was the first to answer.
const withFreshChecks = 7

// requestTime is how long a request outlasts its need. A step that is put off again and again thus
// costs one check.
const requestTime = 10 * time.Second

// Confirm requests a check, unless one is requested already. It reports whether the nodes' findings
// about this node's devices can be relied on: a new check has passed, or nobody claims that they work.
func (c *FreshChecks) Confirm(cl *snapshot.Cluster) (isConfirmed, news bool) {
	isConfirmed, c.wantedAt = true, cl.Now
	for name, n := range cl.Record.Nodes {
		if name == cl.Self || n.Fenced || !cl.Renews(name) {
			continue
		}
		if f := findings.Of(&cl.Record, name); f == nil || !f.CanFence[cl.Self] {
			continue
		}
		if n.Knows < withFreshChecks || c.request != "" && lookUp(n, answerKey+cl.Self) == c.request {
			return true, false
		}
		isConfirmed = false
	}
	if news = !isConfirmed && c.request == ""; news {
		c.request = strconv.FormatInt(time.Now().UnixMilli(), 10)
	}
	return isConfirmed, news
}

// Tend ends a request that is no longer needed, and has the devices checked for the other nodes'
// requests. It calls changed when [FreshChecks.Lines] has news.
func (c *FreshChecks) Tend(cl *snapshot.Cluster, f *Fencer, changed func()) {
	if c.request != "" && cl.Now-c.wantedAt > requestTime {
		c.request = ""
		changed()
	}
	if c.begun == nil {
		c.begun, c.passed = map[string]string{}, map[string]string{}
	}
	for name, path := range cl.Paths {
		request := lookUp(cl.Record.Nodes[name], requestKey)
		if request == "" || request == c.begun[name] || path.Fault != nil { // a refused login isn't repeated
			continue
		}
		c.begun[name] = request
		f.RequestChecks(func() {
			if f.Paths()[name].Fault != nil {
				delete(c.begun, name) // it is answered after a repair
				return
			}
			c.passed[name] = request
			changed()
		})
	}
}

// Lines is the text that this node's beats put before its ranks.
func (c *FreshChecks) Lines() (text string) {
	if c.request != "" {
		text = requestKey + "\t" + c.request + "\n"
	}
	for _, name := range slices.Sorted(maps.Keys(c.passed)) {
		text += answerKey + name + "\t" + c.passed[name] + "\n"
	}
	return text
}

// lookUp returns the value of one of the lines before a node's ranks, or "".
func lookUp(n arbiter.Node, key string) string {
	for line := range strings.Lines(n.Ranks) {
		name, value, _ := strings.Cut(strings.TrimSuffix(line, "\n"), "\t")
		if name == key {
			return value
		}
		if !strings.HasPrefix(name, " ") {
			break
		}
	}
	return ""
}

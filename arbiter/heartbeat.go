package arbiter

import (
	"cmp"
	"fmt"
	"strconv"
	"strings"
)

// Heartbeat names a row that a writer has committed. The data that count have that row, or a later one.
type Heartbeat struct {
	Data   string `json:"data,omitempty"`  // identifies the database
	Epoch  uint64 `json:"epoch,omitempty"` // in which it was committed
	Number uint64 `json:"number,omitempty"`
	// Last says that the server was stopped in order after it.
	Last bool `json:"last,omitempty"`
}

// text is the heartbeat as a beat carries it; "" for none.
func (h Heartbeat) text() string {
	if !isRunID(h.Data) {
		return ""
	}
	return fmt.Sprintf("%s %d %d %t", h.Data, h.Epoch, h.Number, h.Last)
}

func parseHeartbeat(text string) Heartbeat {
	if text == "" {
		return Heartbeat{}
	}
	var words [4]string
	for i := range words {
		words[i], text, _ = strings.Cut(text, " ")
	}
	epoch, noEpoch := strconv.ParseUint(words[1], 10, 64)
	number, noNumber := strconv.ParseUint(words[2], 10, 64)
	last, noLast := strconv.ParseBool(words[3])
	if cmp.Or(noEpoch, noNumber, noLast) != nil || !isRunID(words[0]) {
		return Heartbeat{}
	}
	return Heartbeat{Data: words[0], Epoch: epoch, Number: number, Last: last}
}

// with returns the data with a heartbeat as the newest, unless that is older or was given up.
func (d Data) with(h Heartbeat) Data {
	switch was := d.Heartbeat; {
	case !d.Known() || h.Epoch <= d.GivenUp:
	case h.Epoch > was.Epoch, h.Epoch == was.Epoch && (h.Number > was.Number || h.Number == was.Number && h.Last):
		d.Heartbeat = h
	}
	return d
}

// NewestHeartbeat is the newest one that any node has reported as committed; zero before the first.
func (r Record) NewestHeartbeat(group string) Heartbeat {
	d := r.Groups[group].Data
	for _, n := range r.Nodes {
		told, _ := n.Server(group)
		d = d.with(told.Committed)
	}
	return d.Heartbeat
}

// keepHeartbeats moves the heartbeats that a node has reported into their groups. A registration
// drops the node's reports, and a node that lost its disk remembers none.
func (r Record) keepHeartbeats(n Node) Record {
	if !r.KnowsCopies() {
		return r
	}
	for line := range strings.Lines(n.Servers) {
		group, _, _ := strings.Cut(line, "\t")
		told, _ := n.Server(group)
		if g := r.Groups[group]; g.Data.with(told.Committed) != g.Data {
			g.Data = g.Data.with(told.Committed)
			r = r.withGroup(group, g)
		}
	}
	return r
}

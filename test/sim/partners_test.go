package sim

import "time"

// Stories about a database whose writer dies at a bad moment. In each, its partner takes over where it may, and the judgement is
// that of every world: what was acknowledged is there.

// paired lets a world without faults run until the first group's writer has a partner, and returns where they are.
func (w *World) paired() (writer *Node, known bool) {
	w.begun()
	return w.pairs()
}

// pairs waits until the writer has a partner. Outside of a calm that begins when the copies of its
// earlier commands have arrived: each "goes on alone" rightly makes a pairing stale.
func (w *World) pairs() (writer *Node, known bool) {
	end := w.now + 10*time.Second
	if !w.calm {
		end += copiesLast
	}
	for ; w.Found == "" && w.now < end; w.runTo(w.now + 20*time.Millisecond) {
		if g := w.ledger.record.Groups["g1"]; g.Writes() && g.Data.Partner != "" {
			return w.machine(g.Holder), true
		}
	}
	w.fail("story", "the writer of g1 has no partner")
	return nil, false
}

// dies ends a writer's machine, and sees all come back.
func (w *World) dies(writer *Node) {
	writer.halt("machine crashes")
	w.runTo(w.now + 15*time.Second)
	w.heal()
	w.runTo(w.now + recovery)
	w.audit.recovered()
}

// diesPaired is a writer that was alone for a while, over a slow network, and dies as soon as it has a partner.
func diesPaired(w *World) {
	if _, ok := w.paired(); !ok {
		return
	}
	w.data[0].part(4 * time.Second)
	w.runTo(w.now + 4*time.Second)
	w.data[0].slow = w.now + 20*time.Second
	if writer, ok := w.pairs(); ok {
		w.dies(writer)
	}
}

// diesAlone is a writer that goes on alone while copies of old commands are under way to the ledger, and dies.
func diesAlone(w *World) {
	if _, ok := w.paired(); !ok {
		return
	}
	w.calm = false // from now on commands are copied
	w.data[0].part(4 * time.Second)
	w.runTo(w.now + 4*time.Second)
	writer, ok := w.pairs()
	if !ok {
		return
	}
	w.data[0].part(20 * time.Second)
	w.runTo(w.now + w.between(5*time.Second, 15*time.Second))
	w.dies(writer)
}

// cutOffAlone is a writer that is cut off from its partner, and a moment later from the ledger.
func cutOffAlone(w *World) {
	writer, ok := w.paired()
	if !ok {
		return
	}
	w.data[0].part(20 * time.Second)
	w.runTo(w.now + w.between(time.Second, 2*time.Second))
	w.cut(writer, 0, 20*time.Second)
	w.runTo(w.now + 12*time.Second)
	w.dies(writer)
}

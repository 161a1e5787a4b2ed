package daemon

import "fmt"

// Addresses for readers are a group of their own, which only one node is fit for: the partner of the
// writer, or the writer while it is alone or its partner is on standby or too far behind. So they move as
// every group does.

// elsewhereRead is why this node must not have the readers' addresses of a group, or "".
func (v *view) elsewhereRead(g *group) string {
	if g.o.Reads == "" {
		return ""
	}
	data := v.record.Groups[g.o.Reads].Data
	lags := false
	if of := v.byName[g.o.Reads]; of != nil {
		data = v.record.Groups[of.nameIn(v.record)].Data
		lags = v.proofOf(of).LagsForReaders(g.o.MaxLag, v.record.Groups[g.nameIn(v.record)].Holder.Node == data.Writer)
	}
	reader := data.Writer
	if data.Partner != "" && v.now < v.silentAt(data.Partner) && standbyOf(v.record, data.Partner) == "" && !lags {
		reader = data.Partner
	}
	switch {
	case reader == v.o.Node:
		return ""
	case reader == "":
		return fmt.Sprintf("nobody said yet which node has the data of %s", g.o.Reads)
	case lags && g.o.MaxLag > 0 && data.Partner == v.o.Node:
		return fmt.Sprintf("its server is not ready, or more than %v behind (max_lag), so %s serves the readers of %s", g.o.MaxLag, reader, g.o.Reads)
	}
	return fmt.Sprintf("%s serves the readers of %s", reader, g.o.Reads)
}

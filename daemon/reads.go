package daemon

import "fmt"

// Addresses for readers are a group of their own, which only one node is fit for: the partner of the
// writer, or the writer while it is alone or its partner is on standby. So they move as every group does.

// elsewhereRead is why this node must not have the readers' addresses of a group, or "".
func (v *view) elsewhereRead(g *group) string {
	if g.o.Reads == "" {
		return ""
	}
	data := v.record.Groups[g.o.Reads].Data
	if of := v.byName[g.o.Reads]; of != nil {
		data = v.record.Groups[of.nameIn(v.record)].Data
	}
	reader := data.Writer
	if data.Partner != "" && v.now < v.silentAt(data.Partner) && standbyOf(v.record, data.Partner) == "" {
		reader = data.Partner
	}
	switch reader {
	case v.o.Node:
		return ""
	case "":
		return fmt.Sprintf("nobody said yet which node has the data of %s", g.o.Reads)
	}
	return fmt.Sprintf("%s serves the readers of %s", reader, g.o.Reads)
}

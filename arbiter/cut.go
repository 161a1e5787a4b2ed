package arbiter

import (
	"strconv"
	"strings"
)

// cutCommand reads the frequent commands as [Encode] writes them in plain ASCII, or returns nil.
// Without it, a leader of 2,000 nodes needs 10 to 15 µs more a beat, and allocates 58 % more.
func cutCommand(kind string, body []byte) (cmd Command) {
	c := &cutter{all: string(body)}
	c.want("{")
	switch kind {
	case "beat":
		cmd = Renew{Boot: c.boot("boot"), Seen: c.number("seen"), Down: c.text("down"), Ineligible: c.text("unfit"), Servers: c.text("servers")}
	case "take":
		cmd = Take{
			Group: c.text("group"), Boot: c.boot("boot"), Protection: Protection(c.text("protection")), Accept: Accept(c.text("accept")),
			Addresses: c.text("addresses"), From: c.text("from"), RunID: c.text("life"), Seen: c.sight("seen"), At: int64(c.number("at")),
		}
	case "clear":
		cmd = Clear{
			Group: c.text("group"), Boot: c.boot("boot"), Epoch: c.number("epoch"), Suspect: c.boot("suspect"),
			Evidence: Evidence(c.text("evidence")), Seen: c.number("seen"), Method: c.text("method"), Detail: c.text("detail"), At: int64(c.number("at")),
		}
	case "release":
		cmd = Release{Group: c.text("group"), Boot: c.boot("boot"), Epoch: c.number("epoch"), Why: c.text("why"), MovedTo: c.text("moved_to"), At: int64(c.number("at"))}
	}
	if c.want("}"); c.failed || c.at < len(c.all) {
		return nil
	}
	return cmd
}

// cutter takes the fields of JSON objects in a given order. One that is missing is zero.
type cutter struct {
	all    string
	at     int
	failed bool
}

func (c *cutter) skip(s string) bool {
	found := strings.HasPrefix(c.all[c.at:], s)
	if found {
		c.at += len(s)
	}
	return found
}

func (c *cutter) want(s string) { c.failed = !c.skip(s) || c.failed }

// field goes to a field's value, if that field is next.
func (c *cutter) field(name string) bool {
	before := c.at
	if !c.failed && (c.all[c.at-1] == '{' || c.skip(",")) && c.skip(`"`) && c.skip(name) && c.skip(`":`) {
		return true
	}
	c.at = before
	return false
}

// run takes the bytes from low to high, up to a quote or a backslash.
func (c *cutter) run(low, high byte) string {
	from := c.at
	for ; c.at < len(c.all); c.at++ {
		if b := c.all[c.at]; b < low || b > high || b == '"' || b == '\\' {
			break
		}
	}
	return c.all[from:c.at]
}

func (c *cutter) text(name string) (s string) {
	if c.field(name) {
		c.want(`"`)
		s = c.run(' ', '~')
		c.want(`"`)
	}
	return s
}

// number fits an int64, too.
func (c *cutter) number(name string) uint64 {
	if !c.field(name) {
		return 0
	}
	digits := c.run('0', '9')
	n, err := strconv.ParseUint(digits, 10, 63)
	c.failed = err != nil || len(digits) > 1 && digits[0] == '0'
	return n
}

func (c *cutter) boot(name string) (b Boot) {
	if c.field(name) {
		c.want("{")
		b = Boot{Node: c.text("node"), Kernel: c.text("kernel"), Incarnation: c.text("incarnation")}
		c.want("}")
	}
	return b
}

func (c *cutter) sight(name string) (s Sight) {
	if c.field(name) {
		c.want("{")
		s = Sight{Epoch: c.number("epoch"), Holder: c.boot("holder"), Suspect: c.boot("suspect"), Renewals: c.number("beat")}
		c.want("}")
	}
	return s
}

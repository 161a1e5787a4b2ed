package remote

import (
	"cmp"
	"net"

	"github.com/solevip/solevip/arbiter"
)

// seats has one seat for each listed arbiter. The arbiters don't tell a guest who votes.
func (l *Ledger) seats() (out []arbiter.Seat) {
	for _, p := range l.posts {
		v := p.view()
		s := arbiter.Seat{Name: cmp.Or(v.name, p.address), Reached: v.seated}
		if l.o.NodeAt != nil {
			s.Node = l.o.NodeAt(append(p.hosts(), v.name)...)
		}
		out = append(out, s)
	}
	return out
}

// hosts are the address at which the arbiter answered last, and the listed one.
func (p *post) hosts() (out []string) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.conn != nil {
		if to, is := p.conn.RemoteAddr().(*net.TCPAddr); is {
			out = append(out, to.IP.String())
		}
	}
	host, _, _ := net.SplitHostPort(p.address) // the options were checked
	return append(out, host)
}

package guard

import (
	"encoding/binary"
	"slices"

	"github.com/google/nftables"
	"github.com/google/nftables/expr"
	"golang.org/x/sys/unix"

	"github.com/solevip/solevip/internal/network/screen"
	"github.com/solevip/solevip/vip/internal/header"
)

// replaceScreenRules queues the chains that stop requests, or their removal.
//
// A stopped request is logged to the daemon and dropped. The verdict "queue" would be simpler, but
// some supported kernels lack it.
func (w ruleWriter) replaceScreenRules(s screenLayout, r screen.Rules) {
	w.batch.emptyChain(s.in)
	w.batch.emptyChain(s.out)
	to := tcpPort(header.TCPTargetPort, s.port)
	if r.Active() && len(w.layout.plan.NodePorts) > 0 {
		// The daemon's copy of a request is already translated, and would be taken for another connection.
		w.batch.addRule(s.out, slices.Concat(to, fieldIn(s.passed, header.TCPSequence), []expr.Any{&expr.Notrack{}}))
	} else {
		w.batch.deleteChain(s.out)
	}
	if !r.Active() {
		w.batch.deleteChain(s.in)
		return
	}
	renewed := fieldIn(s.timer, header.TCPTargetPort)
	stop := func(matches ...[]expr.Any) {
		w.batch.addRule(s.in, slices.Concat(slices.Concat(matches...),
			fieldNotIn(s.passed, transportHeader, header.TCPSequence), []expr.Any{
				&expr.Log{Key: 1 << unix.NFTA_LOG_GROUP, Group: s.port},
				&expr.Counter{}, &expr.Verdict{Kind: expr.VerdictDrop},
			}))
	}
	if r.Cancels {
		for _, length := range usualHeaders {
			stop(to, cancelRequest(length), renewed)
		}
	}
	if !r.Logins && !r.NewConnections {
		return
	}
	syn := tcpBits(header.TCPFlags, header.SYN|header.ACK, expr.CmpOpEq, header.SYN)
	for family := range s.login {
		for _, kind := range []struct {
			applies bool
			add     expr.Dynset
		}{
			{r.Logins, expr.Dynset{SetName: s.login[family].Name, Timeout: loginLasts}},
			{r.NewConnections, expr.Dynset{SetName: s.new[family].Name, Timeout: newLasts}},
		} {
			if kind.add.SrcRegKey = firstRegister; kind.applies {
				w.batch.addRule(s.in, slices.Concat(to, syn, renewed, sender(family), []expr.Any{&kind.add}))
			}
		}
	}
	w.acceptEmpty(s.in, to)
	for family := range s.login {
		w.batch.addRule(s.in, slices.Concat(to, sender(family), lookup(s.exempt[family]), accepted()))
		if r.Logins {
			stop(to, sender(family), lookup(s.login[family]))
		}
		if r.NewConnections {
			stop(to, sender(family), lookup(s.new[family]))
		}
	}
}

// cancelRequest matches a segment that begins with PostgreSQL's CancelRequest, after a TCP header of
// this length. That is so after a refused SSLRequest or GSSENCRequest too, because the client waits
// for the refusal. The message's length varies with its key from protocol 3.2 on, but is below 65536.
// Linux before 5.16 can't address a segment's data except through its header.
func cancelRequest(length uint32) []expr.Any {
	return slices.Concat([]expr.Any{
		load(transportHeader, length+4, 4), equal(binary.BigEndian.AppendUint32(nil, header.CancelRequest)),
		load(transportHeader, length, 2), equal([]byte{0, 0}),
	}, headerLength(length))
}

// sender loads the address and port that a segment comes from, as a key for remotes[family].
func sender(family int) []expr.Any {
	return endOf(family, [2]uint32{header.IP4Source, header.IP6Source}, header.TCPSourcePort)
}

// receiver is like sender, for the address and port that a segment goes to.
func receiver(family int) []expr.Any {
	return endOf(family, [2]uint32{header.IP4Target, header.IP6Target}, header.TCPTargetPort)
}

func endOf(family int, address [2]uint32, port uint32) []expr.Any {
	is, length, next := ip4(), uint32(lengthOf4), uint32(unix.NFT_REG32_01)
	if family == 1 {
		is, length, next = ip6(), lengthOf6, secondRegister
	}
	return append(is, load(networkHeader, address[family], length),
		&expr.Payload{DestRegister: next, Base: transportHeader, Offset: port, Len: 2})
}

func lookup(set *nftables.Set) []expr.Any {
	return []expr.Any{&expr.Lookup{SourceRegister: firstRegister, SetName: set.Name}}
}

// fieldIn matches if a field of the TCP header is in a set.
func fieldIn(set *nftables.Set, offset uint32) []expr.Any {
	return append([]expr.Any{load(transportHeader, offset, set.KeyType.Bytes)}, lookup(set)...)
}

func accepted() []expr.Any { return []expr.Any{&expr.Verdict{Kind: expr.VerdictAccept}} }

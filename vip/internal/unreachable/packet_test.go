package unreachable

import (
	"slices"
	"testing"

	"golang.org/x/net/bpf"
)

// segment builds an IP packet with the start of a TCP header. The options are IPv4's, in bytes.
func segment(f family, options int, protocol byte, port uint16, flags byte) []byte {
	ip := make([]byte, 40)
	if f.length == 4 {
		ip = make([]byte, 20+options)
		ip[0], ip[9] = 0x40|byte(len(ip)/4), protocol
	} else {
		ip[0], ip[6] = 0x60, protocol
	}
	tcp := make([]byte, 20)
	tcp[2], tcp[3], tcp[13] = byte(port>>8), byte(port), flags
	return append(ip, tcp...)
}

func TestTheFilterPassesOnlyConnectionAttemptsToThisNode(t *testing.T) {
	const host, otherHost, tcp, udp, syn, ack, ecn = 0, 3, 6, 17, 0x02, 0x10, 0xc0
	for _, f := range families {
		for _, row := range []struct {
			name   string
			to     uint32
			packet []byte
			passes bool
		}{
			{"a SYN", host, segment(f, 0, tcp, 5432, syn), true},
			{"with ECN and IP options", host, segment(f, 8, tcp, 5432, syn|ecn), true},
			{"flooded, for the next holder", otherHost, segment(f, 0, tcp, 5432, syn), false},
			{"another port", host, segment(f, 0, tcp, 5433, syn), false},
			{"a SYN-ACK", host, segment(f, 0, tcp, 5432, syn|ack), false},
			{"an open connection", host, segment(f, 0, tcp, 5432, ack), false},
			{"UDP", host, segment(f, 0, udp, 5432, syn), false},
			{"truncated", host, segment(f, 0, tcp, 5432, syn)[:24], false},
		} {
			raw, err := f.filter(5432)
			if err != nil {
				t.Fatal(err)
			}
			// Only the kernel knows a packet's type, so a constant takes the place of that load.
			program, _ := bpf.Disassemble(raw)
			program[slices.Index(program, bpf.Instruction(bpf.LoadExtension{Num: bpf.ExtType}))] = bpf.LoadConstant{Dst: bpf.RegA, Val: row.to}
			vm, err := bpf.NewVM(program)
			if err != nil {
				t.Fatal(err)
			}
			if n, err := vm.Run(row.packet); err != nil || (n > 0) != row.passes {
				t.Errorf("%s, %s: %d bytes pass (%v)", f.network, row.name, n, err)
			}
		}
	}
}

func TestATruncatedPacketHasNoAddresses(t *testing.T) {
	for i, whole := range []int{20, 40} {
		for n := range whole + 1 {
			if from, to := families[i].ends(make([]byte, n)); from.IsValid() != (n == whole) || to.IsValid() != (n == whole) {
				t.Errorf("%s, %d bytes: from %v to %v", families[i].network, n, from, to)
			}
		}
	}
}

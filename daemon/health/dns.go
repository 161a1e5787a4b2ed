package health

import (
	"context"
	"fmt"
	"math/rand/v2"
	"net"
	"strings"

	"golang.org/x/net/dns/dnsmessage"
)

// DNS is good when a name server answers a query over UDP without an error code.
type DNS struct {
	Address string
	Name    string
	Type    string // such as A or SOA
	From    Source
}

var recordTypes = map[string]dnsmessage.Type{
	"A": dnsmessage.TypeA, "AAAA": dnsmessage.TypeAAAA, "CNAME": dnsmessage.TypeCNAME, "MX": dnsmessage.TypeMX, "NS": dnsmessage.TypeNS,
	"PTR": dnsmessage.TypePTR, "SOA": dnsmessage.TypeSOA, "SRV": dnsmessage.TypeSRV, "TXT": dnsmessage.TypeTXT,
	"RRSIG": 46, "DNSKEY": 48, // RFC 4034
}

func (p DNS) Probe(ctx context.Context) error {
	name, err := dnsmessage.NewName(strings.TrimSuffix(p.Name, ".") + ".")
	if err != nil {
		return err
	}
	query := dnsmessage.Message{
		Header:    dnsmessage.Header{ID: uint16(rand.Uint32()), RecursionDesired: true},
		Questions: []dnsmessage.Question{{Name: name, Type: recordTypes[p.Type], Class: dnsmessage.ClassINET}},
	}
	packet, err := query.Pack()
	if err != nil {
		return err
	}
	return p.From.converse(ctx, "udp", p.Address, func(c net.Conn) error {
		if _, err := c.Write(packet); err != nil {
			return err
		}
		for reply := make([]byte, 512); ; {
			n, err := c.Read(reply)
			if err != nil {
				return err
			}
			switch h, err := new(dnsmessage.Parser).Start(reply[:n]); {
			case err != nil || !h.Response || h.ID != query.ID: // not the answer to this query
			case h.RCode != dnsmessage.RCodeSuccess:
				return fmt.Errorf("the answer to %s %s is %s", p.Type, p.Name, strings.TrimPrefix(h.RCode.String(), "RCode"))
			default:
				return nil
			}
		}
	})
}

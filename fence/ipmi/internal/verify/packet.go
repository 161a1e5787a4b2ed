package verify

import (
	"encoding/binary"

	"github.com/bougou/go-ipmi/pkg/types"
)

// The lengths of an RMCP+ datagram's headers (IPMI 2.0 §13.6).
const rmcpHeader, sessionHeader = 4, 12

// packet is an RMCP+ datagram. Its slices point into the datagram.
type packet struct {
	kind                     types.PayloadType
	authenticated, encrypted bool
	session                  uint32
	payload                  []byte
	body                     []byte // all after the RMCP header: session header, payload, trailer
}

func parse(datagram []byte) (packet, error) {
	if len(datagram) <= rmcpHeader || datagram[3]&0x0f != types.MessageClassIPMI {
		return packet{}, ErrMalformed
	}
	body := datagram[rmcpHeader:]
	if types.AuthType(body[0]) != types.AuthTypeRMCPPlus {
		return packet{}, ErrOldForm
	}
	if len(body) < sessionHeader {
		return packet{}, ErrMalformed
	}
	end := sessionHeader + int(binary.LittleEndian.Uint16(body[10:]))
	if end > len(body) {
		return packet{}, ErrMalformed
	}
	return packet{
		kind:          types.PayloadType(body[1] & 0x3f),
		authenticated: body[1]&types.PayloadFlagAuthenticated != 0,
		encrypted:     body[1]&types.PayloadFlagEncrypted != 0,
		session:       binary.LittleEndian.Uint32(body[2:]),
		payload:       body[sessionHeader:end],
		body:          body,
	}, nil
}

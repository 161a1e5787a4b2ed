package ipmi

import (
	"bytes"
	"encoding/hex"
	"reflect"
	"strings"

	"github.com/bougou/go-ipmi/pkg/client"

	"github.com/solevip/solevip/internal/problem"
)

// maxKey is the length of a K_g, in bytes (IPMI 2.0 §13.33).
const maxKey = 20

// ErrKey is a K_g that no BMC can have.
var ErrKey = problem.Mistake("the K_g is neither a text of up to 20 bytes nor up to 40 hexadecimal digits", "write it as the BMC shows it")

// parseKey reads a K_g: as text, or in hexadecimal, with 0x before it or with more digits than a text can have.
// A BMC without one shows zeros.
func parseKey(text string) ([]byte, error) {
	digits, prefixed := strings.CutPrefix(strings.ToLower(text), "0x")
	if !prefixed && len(text) <= maxKey {
		return []byte(text), nil
	}
	key, err := hex.DecodeString(digits)
	if err != nil || len(key) > maxKey {
		return nil, ErrKey
	}
	if len(bytes.Trim(key, "\x00")) == 0 {
		return nil, nil
	}
	return key, nil
}

// setKey gives the library a K_g. It knows what to do with one, and has no way to take one.
func setKey(c *client.Client, key []byte) {
	if len(key) == 0 {
		return
	}
	field := reflect.ValueOf(c).Elem().FieldByName("session").Elem().FieldByName("v20").FieldByName("bmcKey")
	reflect.NewAt(field.Type(), field.Addr().UnsafePointer()).Elem().SetBytes(key)
}

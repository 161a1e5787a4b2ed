package proc

import (
	"encoding/binary"
	"errors"
	"math"
	"strings"
	"testing"

	"golang.org/x/sys/unix"

	"github.com/solevip/solevip/test/kit/need"
)

func TestAnAccessListIsNoWayRoundTheMode(t *testing.T) {
	need.OtherUsers(t)
	const readWrite, readOnly = 6, 4
	for _, row := range []struct {
		name    string
		id      uint32
		permits uint16
		refused string
	}{
		{"somebody may write", 1234, readWrite, "user 1234 may write to "},
		{"somebody may read", 1234, readOnly, ""},
		{"root may write", 0, readWrite, ""},
	} {
		t.Run(row.name, func(t *testing.T) {
			path := write(t, t.TempDir()+"/f", 0o660)
			list := binary.LittleEndian.AppendUint32(nil, 2)
			for _, e := range []struct {
				tag, permits uint16
				id           uint32
			}{{0x01, readWrite, math.MaxUint32}, {aclUser, row.permits, row.id}, {0x04, readOnly, math.MaxUint32}, {0x10, readWrite, math.MaxUint32}, {0x20, 0, math.MaxUint32}} {
				list = binary.LittleEndian.AppendUint16(list, e.tag)
				list = binary.LittleEndian.AppendUint16(list, e.permits)
				list = binary.LittleEndian.AppendUint32(list, e.id)
			}
			if err := unix.Setxattr(path, aclAttribute, list, 0); errors.Is(err, unix.ENOTSUP) {
				need.Missing(t, "no access lists on this file system")
			} else if err != nil {
				t.Fatal(err)
			}
			err := CheckFile(path, Me())
			switch {
			case row.refused == "" && err != nil:
				t.Error(err)
			case row.refused != "" && (err == nil || !strings.Contains(err.Error(), row.refused) || !strings.Contains(err.Error(), "run setfacl -b "+path)):
				t.Errorf("%v", err)
			}
		})
	}
}

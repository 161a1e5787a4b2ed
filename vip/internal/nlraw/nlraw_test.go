package nlraw

import (
	"encoding/binary"
	"errors"
	"fmt"
	"slices"
	"testing"

	"golang.org/x/sys/unix"

	"github.com/solevip/solevip/test/kit/nstest"
)

func TestAttributesArePaddedAndATruncatedOneIsLeftOut(t *testing.T) {
	var b []byte
	for i, value := range []string{"a", "", "abcde", "lost"} {
		b = AppendAttr(b, uint16(i)|unix.NLA_F_NESTED, func(b []byte) []byte { return append(b, value...) })
	}
	got := ""
	for kind, value := range Attrs(b[:len(b)-1]) {
		got += fmt.Sprintf("%d=%s ", kind, value)
	}
	if got != "0=a 1= 2=abcde " {
		t.Errorf("got %q", got)
	}
}

func TestResults(t *testing.T) {
	// Request 1 belongs to an earlier packet; 2 to 4 are the current ones.
	for name, row := range map[string]struct {
		reports map[uint32]unix.Errno
		want    []error
	}{
		"a request without a report succeeded": {map[uint32]unix.Errno{3: unix.EEXIST, 4: 0}, []error{nil, unix.EEXIST, nil}},
		"an old report is ignored":             {map[uint32]unix.Errno{1: unix.EEXIST, 4: 0}, []error{nil, nil, nil}},
		"no acknowledgement, no success":       {map[uint32]unix.Errno{3: unix.EEXIST}, []error{unix.EAGAIN, unix.EAGAIN, unix.EAGAIN}},
	} {
		t.Run(name, func(t *testing.T) {
			ends := nstest.Must(unix.Socketpair(unix.AF_UNIX, unix.SOCK_DGRAM, 0))
			defer unix.Close(ends[0])
			defer unix.Close(ends[1])
			var s Session
			for range 4 {
				h := unix.NlMsghdr{Len: unix.SizeofNlMsghdr + 4, Type: unix.NLMSG_ERROR, Seq: s.NextSeq()}
				if code, reported := row.reports[h.Seq]; reported {
					nstest.Must(unix.Write(ends[1], binary.NativeEndian.AppendUint32(nstest.Must(binary.Append(nil, binary.NativeEndian, h)), -uint32(code))))
				}
			}
			if got := s.Results(ends[0], 3); !slices.EqualFunc(got, row.want, errors.Is) {
				t.Errorf("got %v, want %v", got, row.want)
			}
		})
	}
}

package local

import (
	"encoding/binary"
	"encoding/json"
	"errors"
	"fmt"
	"io"
)

// longestFrame bounds what a reader takes into memory, in bytes.
const longestFrame = 1 << 20

// Framed writes parts with their length before them, and an empty one at the end: a stream that
// breaks off isn't taken for a short one.
type Framed struct {
	To  io.Writer
	Err error // of To
}

func (f *Framed) Write(b []byte) (int, error) {
	for part := b; len(part) > 0 && f.Err == nil; {
		n := min(len(part), longestFrame)
		f.part(part[:n])
		part = part[n:]
	}
	if f.Err != nil {
		return 0, f.Err
	}
	return len(b), nil
}

func (f *Framed) part(b []byte) {
	if f.Err == nil {
		_, f.Err = f.To.Write(binary.BigEndian.AppendUint32(nil, uint32(len(b))))
	}
	if f.Err == nil && len(b) > 0 {
		_, f.Err = f.To.Write(b)
	}
}

// Close ends the stream, not what it was written to. It flushes that, so that the receiver goes on
// while the sender cleans up.
func (f *Framed) Close() error {
	f.part(nil)
	if to, buffers := f.To.(interface{ Flush() error }); buffers && f.Err == nil {
		f.Err = to.Flush()
	}
	return f.Err
}

// Unframed reads what [Framed] wrote. It ends with io.EOF only where the stream did.
type Unframed struct {
	From io.Reader
	Err  error  // io.EOF once all was read
	left uint32 // of this part
}

func (u *Unframed) Read(b []byte) (int, error) {
	if u.left == 0 && u.Err == nil {
		u.next()
	}
	if u.Err != nil {
		return 0, u.Err
	}
	n, err := u.From.Read(b[:min(len(b), int(u.left))])
	u.left -= uint32(n)
	if err == io.EOF && (n == 0 || u.left > 0) {
		u.Err = io.ErrUnexpectedEOF
	} else if err != nil && err != io.EOF {
		u.Err = err
	}
	if n > 0 {
		return n, nil
	}
	return 0, u.Err
}

func (u *Unframed) next() {
	var length [4]byte
	if _, err := io.ReadFull(u.From, length[:]); err != nil {
		u.Err = err
		if err == io.EOF {
			u.Err = io.ErrUnexpectedEOF
		}
		return
	}
	u.left = binary.BigEndian.Uint32(length[:])
	switch {
	case u.left == 0:
		u.Err = io.EOF
	case u.left > longestFrame:
		u.Err = errors.New("the stream is not a base backup")
	}
}

// Header reads the first part, which is JSON alone.
func (u *Unframed) Header(h any) error {
	if u.next(); u.Err != nil {
		return u.Err
	}
	b := make([]byte, u.left)
	if _, err := io.ReadFull(u.From, b); err != nil {
		return err
	}
	u.left = 0
	return json.Unmarshal(b, h)
}

// ReadHeader reads the first part of a stream. The rest is a stream of [Framed], too.
func ReadHeader(from io.Reader, h any) error {
	if err := (&Unframed{From: from}).Header(h); err != nil {
		return fmt.Errorf("receive the base backup: %w", err)
	}
	return nil
}

// ReceivingBackup names the phase in which a stream arrives.
const ReceivingBackup = "receiving the base backup"

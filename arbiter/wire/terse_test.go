package wire

import (
	"bytes"
	"context"
	"net"
	"reflect"
	"testing"
	"time"
)

func FuzzTerseFrames(f *testing.F) {
	for _, frame := range []terse{
		Request{ID: 300, Ask: AskPropose, Budget: 750, Lean: true, command: []byte("{}")},
		Reply{ID: 1, Lean: true, Same: true, Body: []byte(EmptyBody)},
		Reply{ID: 2, Lean: true, More: true, Strain: Busy, Change: &Change{Index: 9, Renewals: map[string]uint64{"a": 1, "bü": 1 << 63}}},
	} {
		survives(f, frame)
		f.Add(frame.appendTerse(nil))
	}
	f.Add([]byte{terseReply, 1, flagChange, 0, 1, 100, 'a'})
	f.Fuzz(func(t *testing.T, body []byte) {
		var request Request
		var reply Reply
		if is, err := readTerse(body, &request); is && err == nil {
			survives(t, request)
		}
		if is, err := readTerse(body, &reply); is && err == nil {
			survives(t, reply)
		}
	})
}

func survives(t testing.TB, frame terse) {
	t.Helper()
	var b bytes.Buffer
	got := reflect.New(reflect.TypeOf(frame))
	if err := Write(&b, frame, MaxReply); err != nil {
		t.Fatal(err)
	}
	if err := Read(&b, got.Interface(), MaxReply); err != nil || !reflect.DeepEqual(got.Elem().Interface(), frame) {
		t.Fatalf("%+v came back as %+v (%v)", frame, got, err)
	}
}

func TestOnlyAPeerThatAnswersTerselyIsAskedSo(t *testing.T) {
	for _, lean := range []bool{false, true} {
		here, there := net.Pipe()
		defer here.Close()
		asked := make(chan Request, 1)
		go func() {
			for r := (Request{}); Read(there, &r, MaxRequest) == nil; {
				asked <- r
				_ = Write(there, Reply{ID: r.ID, Body: []byte(EmptyBody), Lean: lean}, MaxReply)
			}
		}()
		l := NewLink(LinkOptions{
			Dial:  func(context.Context) (net.Conn, error) { return here, nil },
			Go:    func(f func()) bool { go f(); return true },
			Quiet: func() time.Duration { return time.Minute },
		})
		for _, wantTerse := range []bool{false, lean} {
			if err := l.Call(t.Context(), AskPropose, Proposal{Command: []byte("it")}, &Agreed{}); err != nil {
				t.Fatal(err)
			}
			r := <-asked
			if command, _ := r.Command(); string(command) != "it" || (r.Body == nil) != wantTerse {
				t.Errorf("lean %v: the peer got %+v", lean, r)
			}
		}
	}
}

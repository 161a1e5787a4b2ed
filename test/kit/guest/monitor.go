package guest

import (
	"context"
	"encoding/json"
	"fmt"
	"net"
	"time"
)

// Monitor receives an emulator's events by the QEMU Machine Protocol. A guest has one at a time.
type Monitor struct {
	conn     net.Conn
	messages *json.Decoder
}

type message struct {
	Return    json.RawMessage `json:"return"`
	Event     string          `json:"event"`
	Timestamp struct {
		Seconds      int64 `json:"seconds"`
		Microseconds int64 `json:"microseconds"`
	} `json:"timestamp"`
}

// Monitor connects to a running guest's emulator. It receives all events after it has returned.
func (m Machine) Monitor(ctx context.Context) (*Monitor, error) {
	conn, err := new(net.Dialer).DialContext(ctx, "unix", m.path("monitor"))
	if err != nil {
		return nil, fmt.Errorf("emulator's monitor: %w", err)
	}
	monitor := &Monitor{conn: conn, messages: json.NewDecoder(conn)}
	if err := monitor.execute(ctx, "qmp_capabilities"); err != nil {
		conn.Close()
		return nil, err
	}
	return monitor, nil
}

// PauseDuring stops the guest and its clocks for as long as a function runs. Packets wait in its tap.
func (m *Monitor) PauseDuring(ctx context.Context, f func()) error {
	if err := m.execute(ctx, "stop"); err != nil {
		return err
	}
	f()
	return m.execute(ctx, "cont")
}

func (m *Monitor) execute(ctx context.Context, command string) error {
	_, err := fmt.Fprintf(m.conn, "{\"execute\": %q}\n", command)
	if err == nil {
		_, err = m.await(ctx, func(m message) bool { return m.Return != nil })
	}
	return err
}

// AwaitWatchdog returns the time, by the host's clock, at which the watchdog reset the guest.
func (m *Monitor) AwaitWatchdog(ctx context.Context) (time.Time, error) {
	event, err := m.await(ctx, func(m message) bool { return m.Event == "WATCHDOG" })
	return time.Unix(event.Timestamp.Seconds, event.Timestamp.Microseconds*1000), err
}

func (m *Monitor) await(ctx context.Context, wanted func(message) bool) (message, error) {
	defer context.AfterFunc(ctx, func() { m.conn.SetDeadline(time.Now()) })()
	for {
		var next message
		if err := m.messages.Decode(&next); err != nil {
			return next, fmt.Errorf("emulator's monitor: %w", err)
		}
		if wanted(next) {
			return next, nil
		}
	}
}

// Close disconnects from the emulator.
func (m *Monitor) Close() error { return m.conn.Close() }

package agent

import (
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/solevip/solevip/fence"
)

func TestOptionsAgainstMetadata(t *testing.T) {
	m := described(t, program(t, frame, "exit 0"))
	m.Name, m.worth = "fence_test", worth{}
	for _, row := range []struct {
		name  string
		given string // name=value, name!=secret
		says  []string
	}{
		{"all is well", "ip=10.1.0.5 lanplus=1 delay=0 ipport=623 method=onoff password!=x", nil},
		{"every word for true and false", "ip=10.1.0.5 lanplus=TRUE", nil},
		{"unknown", "ip=10.1.0.5 adress=1", []string{"option adress: fence_test has no such option; choose from delay, ip, ipport, lanplus, method, nodename, password, plug, power_wait, ssl_insecure"}},
		{"in another spelling", "ip=10.1.0.5 LAN-plus=1 Power-Wait=1", []string{"option LAN-plus: fence_test has no such option; choose from delay, ip, ipport, lanplus, method, nodename, password, plug, power_wait, ssl_insecure", "option Power-Wait: fence_test has no such option; write power_wait"}},
		{"obsolete, with a new name", "ipaddr=10.1.0.5", []string{"option ipaddr: is obsolete; write ip"}},
		{"obsolete, without one", "ip=10.1.0.5 old=1", []string{"option old: is obsolete; remove it; see man fence_test"}},
		{"missing", "plug=5", []string{"option ip: is missing; write it; see man fence_test"}},
		{"not a boolean", "ip=10.1.0.5 lanplus=2", []string{`option lanplus: "2" isn't 1 or 0; see man fence_test`}},
		{"not seconds", "ip=10.1.0.5 delay=5s power_wait=-1", []string{`option delay: "5s" isn't a number of seconds; see man fence_test`, `option power_wait: "-1" isn't a number of seconds; see man fence_test`}},
		{"not a number", "ip=10.1.0.5 ipport=ipmi", []string{`option ipport: "ipmi" isn't a number; see man fence_test`}},
		{"a wrong secret isn't shown", "ip=10.1.0.5 ipport!=s3cret", []string{`option ipport: isn't a number; see man fence_test`}},
		{"not a choice", "ip=10.1.0.5 method=soft", []string{`option method: "soft" isn't one of onoff, cycle; see man fence_test`}},
		{"a line break", "ip=10.1.0.5\naction=on", []string{"option ip: has a line break or another control character; write it on one line"}},
		{"a secret and not", "ip=10.1.0.5 password=x password!=x", []string{"option password: is set both as an option and as a secret; keep the secret"}},
		{"our action", "ip=10.1.0.5 action=reboot", []string{"option action: can't be set in the configuration: solevip chooses the action itself; remove it"}},
		{"the old name of the action", "ip=10.1.0.5 option=off", []string{"option option: can't be set in the configuration: this is an obsolete name for action, and solevip chooses the action itself; remove it"}},
		{"nothing at all", "ip=10.1.0.5 version=1", []string{"option version: can't be set in the configuration: with this option the agent does nothing, and reports success; remove it"}},
		{"power cycle", "ip=10.1.0.5 method=Cycle", []string{"option method: could falsely confirm a power-off: a power cycle succeeds while the machine runs; write onoff, or remove it"}},
		{"missing as off", "ip=10.1.0.5 missing_as_off=1", []string{"option missing_as_off: could falsely confirm a power-off: a machine that the device can't see would count as off; remove it"}},
		{"missing as off, denied, which some agents take for set", "ip=10.1.0.5 missing_as_off=0", []string{"option missing_as_off: could falsely confirm a power-off: a machine that the device can't see would count as off; remove it"}},
		{"the network for the power", "ip=10.1.0.5 network_fencing=1", []string{"option network_fencing: could falsely confirm a power-off: a machine whose network is cut would count as off while it runs; remove it"}},
		{"secrets in a file", "ip=10.1.0.5 debug_file=/tmp/x", []string{"option debug_file: writes the passwords into a file; remove it; try the agent by hand instead"}},
		{"no check of the certificate", "ip=10.1.0.5 ssl_insecure=1", []string{"doubt: option ssl_insecure: lets an attacker on the network fake a power-off; remove it where the device has a certificate that can be checked"}},
	} {
		t.Run(row.name, func(t *testing.T) {
			o := Options{Values: map[string]string{}, Secrets: map[string]string{}}
			for _, g := range strings.Split(row.given, " ") {
				name, value, _ := strings.Cut(g, "=")
				if plain, secret := strings.CutSuffix(name, "!"); secret {
					o.Secrets[plain] = value
				} else {
					o.Values[name] = value
				}
			}
			var got []string
			doubts := 0
			for _, p := range m.Check(o) {
				text := p.String()
				if p.Doubt {
					doubts++
					text = "doubt: " + text
				}
				got = append(got, text)
			}
			if diff := cmp.Diff(row.says, got); diff != "" {
				t.Errorf("said (-want +got):\n%s", diff)
			}
			if _, err := New(m, o); (err != nil) != (len(got) > doubts) {
				t.Errorf("New: %v", err)
			}
		})
	}
	if _, err := New(m, Options{Values: map[string]string{"ip": "10.1.0.5"}, Timeout: -time.Second}); err == nil {
		t.Error("a negative timeout was taken")
	}
}

// TestTimeForOneRun: the agents' library waits delay, then power_wait for each plug, and then power_timeout for the power to change.
func TestTimeForOneRun(t *testing.T) {
	m := &Metadata{Name: "fence_test", parameters: map[string]parameter{
		"delay": {preset: "0"}, "power_wait": {preset: "0"}, "power_timeout": {preset: "20"}, "stonith_status_sleep": {preset: "1"},
		"plug": {}, "plug_separator": {preset: ","}, "disable_timeout": {},
	}}
	for _, row := range []struct {
		name, given string
		timeout     time.Duration
		want        time.Duration
		says        string
	}{
		{"the library's defaults", "", 0, 31 * time.Second, ""},
		{"a cloud", "power_timeout=150", 0, 161 * time.Second, ""},
		{"pauses, for each of two plugs", "delay=5 power_wait=10 plug=5,6", 0, 56 * time.Second, ""},
		{"seldom reading", "stonith_status_sleep=10", 0, 40 * time.Second, ""},
		{"for ever", "disable_timeout=1", 0, 10 * time.Minute, ""},
		{"for ever, in the old way", "power_timeout=0", 0, 10 * time.Minute, ""},
		{"never less than the usual", "power_timeout=2", 0, 30 * time.Second, ""},
		{"a limit that is long enough", "power_timeout=60", 90 * time.Second, 71 * time.Second, ""},
		{"a limit that is too short", "power_timeout=60", 30 * time.Second, 71 * time.Second,
			"doubt: the timeout, 30s, ends before the agent has waited for the power, which may take it 1m1s; remove the timeout, or write a longer one"},
		{"pauses beyond the limit", "delay=20 power_wait=10", 30 * time.Second, 61 * time.Second,
			"delay and power_wait, 30s together, aren't shorter than the timeout, 30s: the agent would be killed before it has done anything; remove them, or give a longer timeout"},
	} {
		t.Run(row.name, func(t *testing.T) {
			o := Options{Values: map[string]string{}, Timeout: row.timeout}
			for _, g := range strings.Fields(row.given) {
				name, value, _ := strings.Cut(g, "=")
				o.Values[name] = value
			}
			if got := m.Time(o); got != row.want {
				t.Errorf("time %v, want %v", got, row.want)
			}
			said := ""
			for _, p := range m.Check(o) {
				if said += p.String(); p.Doubt {
					said = "doubt: " + said
				}
			}
			if said != row.says {
				t.Errorf("said %q\nwant %q", said, row.says)
			}
		})
	}
}

// An agent that waits for a cloud isn't killed while it waits, and one that can't read is left soon.
func TestLimitOfARun(t *testing.T) {
	m := &Metadata{parameters: map[string]parameter{"power_timeout": {preset: "60"}}}
	for _, row := range []struct {
		o         Options
		off, read time.Duration
	}{
		{Options{}, 70 * time.Second, 30 * time.Second},
		{Options{Timeout: 5 * time.Second}, 5 * time.Second, 5 * time.Second},
		{Options{Timeout: 70 * time.Second, ReadTimeout: 20 * time.Second}, 70 * time.Second, 20 * time.Second},
	} {
		d := &Device{agent: m, options: row.o}
		if off, read := d.limit("off"), d.limit("status"); off != row.off || read != row.read {
			t.Errorf("%+v: off %v, status %v", row.o, off, read)
		}
	}
}

func TestAgentThatCanOnlyCut(t *testing.T) {
	m := described(t, program(t, strings.Replace(frame, `<action name="on"/>`, "", 1), "exit 0"))
	o := Options{Values: map[string]string{"ip": "10.1.0.5"}}
	d, err := New(m, o)
	if err != nil {
		t.Fatal(err)
	}
	if err := d.On(t.Context(), shot); !errors.Is(err, fence.ErrNoOn) {
		t.Errorf("on: %v", err)
	}
	o.On = true
	if _, err := New(m, o); err == nil || !strings.Contains(err.Error(), "has no action on, which then: on needs") {
		t.Errorf("got %v", err)
	}
}

func TestAgentsThatProveNothing(t *testing.T) {
	action := func(old, with string) string { return strings.Replace(frame, old, with, 1) }
	for _, row := range []struct{ name, metadata, says string }{
		{"fabric", action(`<action name="on"/>`, `<action name="on" automatic="1"/>`), "storage or network without powering it off"},
		{"fabric of the node's own", action(`<action name="on"/>`, `<action name="on" on_target="1"/>`), "storage or network without powering it off"},
		{"no off", action(`<action name="off"/>`, ""), "a reboot can't be verified"},
		{"no status", action(`<action name="status"/>`, ""), "a power-off can't be verified"},
		{"fakes by default", action(`<parameter name="missing_as_off" required="0"><content type="boolean"/>`, `<parameter name="missing_as_off" required="0"><content type="boolean" default="1"/>`), "missing_as_off is its default"},
		{"not an agent", "hello", "not a fence agent"},
		{"half a document", frame[:300], "not a fence agent"},
		{"broken XML", action("</parameters>", ""), "invalid XML"},
		{"endless", strings.Repeat(" ", 70000) + frame, "more than 65536 bytes"},
	} {
		if _, err := Read(t.Context(), program(t, row.metadata, "exit 0")); err == nil || !strings.Contains(err.Error(), row.says) {
			t.Errorf("%s: %v, want %q", row.name, err, row.says)
		}
	}
	noisy := "warning: old library\n" + frame + "\nbye"
	if _, err := Read(t.Context(), program(t, noisy, "exit 0")); err != nil {
		t.Errorf("warnings around the metadata: %v", err)
	}
	for name, says := range map[string]string{
		"fence_of_nobody":     "isn't installed",
		"../sbin/fence_dummy": "neither a name",
		"ipmilan":             "neither a name",
		"/nonexistent/fence":  "no such file",
	} {
		if _, err := Read(t.Context(), name); err == nil || !strings.Contains(err.Error(), says) {
			t.Errorf("%s: %v, want %q", name, err, says)
		}
	}
}

// An agent is known by the name of its file, by that of the program behind a link, and by its metadata.
func TestWhatAnAgentsOffIsWorth(t *testing.T) {
	called := func(name string) string { return strings.Replace(frame, "fence_test", name, 1) }
	for _, row := range []struct{ name, file, metadata, says string }{
		{"one that says off to errors", "fence_virsh", "fence_virsh", "may report a running machine as off: every answer but running"},
		{"one without a better device", "fence_lpar", "fence_lpar", "or be ready to check the machine by hand"},
		{"one with a better device", "fence_redfish", "fence_redfish", "better use a redfish device"},
		{"one that can be believed", "fence_ipmilan", "fence_ipmilan", ""},
		{"a link to one that can be believed", "fence_ipmilan", "fence_of_a_vendor", ""},
		{"one that nobody has looked at", "fence_new", "fence_new", "solevip doesn't know this agent"},
		{"a script around a bad one", "fence_ours", "fence_virsh", "every answer but running"},
		{"a script around a good one", "fence_ours", "fence_ipmilan", "solevip doesn't know this agent"},
	} {
		t.Run(row.name, func(t *testing.T) {
			path := program(t, called(row.metadata), "exit 0")
			named := filepath.Join(filepath.Dir(path), row.file)
			if err := os.Rename(path, named); err != nil {
				t.Fatal(err)
			}
			if row.name == "a link to one that can be believed" {
				link := filepath.Join(t.TempDir(), row.metadata)
				if err := os.Symlink(named, link); err != nil {
					t.Fatal(err)
				}
				named = link
			}
			m := described(t, named)
			m.parameters["systems_uri"] = parameter{}
			o := Options{Values: map[string]string{"ip": "10.1.0.5", "systems_uri": "x"}}
			d, err := New(m, o)
			if err != nil {
				t.Fatal(err)
			}
			problems := m.Check(o)
			if (d.Guesses() != "") != (row.says != "") || len(problems) > 1 {
				t.Errorf("guesses %q, says %v", d.Guesses(), problems)
			}
			if row.says != "" && (len(problems) != 1 || !problems[0].Doubt || !strings.Contains(problems[0].String(), row.says)) {
				t.Errorf("says %v, want %q", problems, row.says)
			}
		})
	}
	if _, err := Read(t.Context(), program(t, called("fence_aws_vpc_net"), "exit 0")); err == nil || !strings.Contains(err.Error(), "can't confirm a power-off") {
		t.Errorf("an agent that cuts a network: %v", err)
	}
}

// What an agent's off is worth has one reason.
func TestEveryWorthHasItsReason(t *testing.T) {
	for name, w := range worths {
		if (w.rests == "") == (w.doubt == "") || w.better != "" && w.doubt == "" || notPower[name] != "" {
			t.Errorf("%s: %+v", name, w)
		}
	}
}

// An agent that is not in the table may fence, but its report of off alone proves nothing.
func TestAnUnknownAgentIsBelievedOnlyAfterItSwitchedOff(t *testing.T) {
	power := filepath.Join(t.TempDir(), "power")
	d := scripted(t, `case $in in *action=off) echo off >`+power+`; echo 'Success: Powered OFF'; exit 0;; esac
grep -q off `+power+` && { echo 'Status: OFF'; exit 2; }; exit 0`)
	for _, row := range []struct {
		state string
		want  fence.Outcome
	}{{"off", fence.Unknown}, {"on", fence.Off}} {
		if err := os.WriteFile(power, []byte(row.state), 0o600); err != nil {
			t.Fatal(err)
		}
		if r := run(t, d); r.Outcome != row.want {
			t.Errorf("a machine that is %s: %+v", row.state, r)
		}
	}
}

package keepalived

import (
	"cmp"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"testing"

	"github.com/solevip/solevip/config"
	"github.com/solevip/solevip/daemon/health"
	"github.com/solevip/solevip/test/kit/need"
)

func importText(t *testing.T, conf string) Result {
	t.Helper()
	res, err := Import([]Source{{Path: "x"}}, memory(map[string]string{"x": conf}))
	if err != nil {
		t.Fatalf("%v\n%s", err, report(res))
	}
	return res
}

var printedAdvice = regexp.MustCompile(`(?m)^x:(\d+): .*` +
	`(?:\n    write in solevip.yaml: (.*))?(?:\n    (?:write|or) in keepalived.conf, and import again: (.*))?`)

// follow obeys the printed report, and returns the resulting file for each finished line. A line
// for solevip.yaml replaces the value of its key, or is added to the group.
func follow(t *testing.T, conf string) (viaYAML, viaConf []string) {
	t.Helper()
	res := importText(t, conf)
	for _, m := range printedAdvice.FindAllStringSubmatch(report(res), -1) {
		if m[2] != "" {
			key, _, _ := strings.Cut(strings.Replace(m[2], "process:", "script:", 1), ":")
			old := regexp.MustCompile(`\b` + key + `: (\{("(\\.|[^"\\])*"|[^"}])*\}|\w+)`).FindString(string(res.File))
			line := m[2]
			if old == "" {
				old, line = "    instances:", "    "+line+"\n    instances:"
			}
			viaYAML = append(viaYAML, strings.Replace(string(res.File), old, line, 1))
		}
		if m[3] != "" {
			lines := strings.Split(conf, "\n")
			n, _ := strconv.Atoi(m[1])
			lines[n-1] = m[3]
			again := importText(t, strings.Join(lines, "\n"))
			for _, note := range again.Notes {
				if note.Line == n && note.Fate != Mapped && !strings.Contains(m[3], "fifo_script") && !strings.Contains(m[3], "_interval") {
					t.Errorf("a second import of %s says: %v", m[3], note)
				}
			}
			viaConf = append(viaConf, string(again.File))
		}
	}
	return viaYAML, viaConf
}

func withCheck(lines string) string {
	return "vrrp_script c {\n" + lines + "\n}\n" + vi("A", "eth0", "1", "192.0.2.1", "track_script {\nc\n}")
}

func withServer(lines string) string {
	return "virtual_server 192.0.2.1 80 {\nprotocol TCP\nreal_server 10.0.0.5 80 {\n" + lines + "\n}\n}\n" +
		vi("A", "eth0", "1", "192.0.2.1", "")
}

// startService runs a program with a name that no other process has, and returns how to end it.
func startService(t *testing.T, name string) (stop func()) {
	t.Helper()
	path := filepath.Join(t.TempDir(), name)
	if out, err := exec.Command("cp", "/bin/dash", path).CombinedOutput(); err != nil {
		t.Fatalf("%v: %s", err, out)
	}
	service := exec.Command(path, "-c", "echo; read line")
	service.Args[0] = name // The directory has the test's name, which ps would show.
	in, _ := service.StdinPipe()
	out, _ := service.StdoutPipe()
	if err := service.Start(); err != nil {
		t.Fatal(err)
	}
	_, _ = out.Read(make([]byte, 1))
	stop = func() { in.Close(); _ = service.Wait() }
	t.Cleanup(stop)
	return stop
}

func TestAdvisedChecksFollowTheirService(t *testing.T) {
	need.Programs(t, "killall", "pidof", "pgrep", "ps", "bash", "dash")
	for i, row := range []struct {
		command    string
		yaml, conf int // how many lines are advised
		shell      string
	}{
		{`"killall -0 NAME &>/dev/null && exit 0 || exit 1"`, 2, 1, "/bin/bash"},
		{`"/bin/sh -c 'killall -0 NAME &>/dev/null && exit 0 || exit 1'"`, 2, 1, "/bin/bash"},
		{`"pidof NAME >/dev/null 2>&1"`, 2, 1, "/bin/sh"},
		{`"pgrep NAME>/dev/null || exit 1"`, 2, 1, "/bin/sh"},
		{`"killall -0 NAME"`, 1, 0, ""},
		{`"/usr/bin/killall -s 0 NAME"`, 1, 0, ""},
		{`"pidof -s NAME"`, 1, 0, ""},
		{`"pidof NAME-with-a-long-name"`, 1, 0, ""},
		{`"/usr/bin/pgrep -x 'NAME'"`, 1, 0, ""},
		{`"pkill -0 NAME"`, 1, 0, ""},
		{`killall -0 NAME`, 2, 1, "/usr/bin/env"},
		{`"ps -C NAME --no-header | wc -l"`, 1, 0, ""},
		{`"ps -ef|grep NAME"`, 1, 1, "/bin/sh"},
		{`"ps aux | grep 'NAME' | grep -v grep"`, 1, 0, "/bin/sh"},
		{`"pgrep -f NAME || exit 1"`, 1, 1, "/bin/sh"},
		{`"[ $(pgrep -cx NAME) -gt 0 ]"`, 1, 1, "/bin/sh"},
		{`"[ $(pgrep -cx NAME) == 1 ]"`, 1, 1, "/bin/bash"},
		{`"[[ -n $(pidof NAME) ]]"`, 1, 1, "/bin/bash"},
		{`"grep -q . <<< $(pidof NAME)"`, 1, 1, "/bin/bash"},
		{`"grep -q . <(pidof NAME)"`, 1, 1, "/bin/bash"},
		{`"pidof NAME |& grep -q ."`, 1, 1, "/bin/bash"},
		{`"source /dev/null; pidof NAME"`, 1, 1, "/bin/bash"},
		{`"p=$(pidof NAME); ! [ ${#p} = 0 ] # is it up?!"`, 0, 1, "/bin/sh"},
		{`"if ! pidof NAME; then exit 1; fi # is it up?!"`, 1, 1, "/bin/sh"},
		{`"test -n \"$(pidof NAME)\""`, 1, 0, "/bin/sh"},
		{`"pgrep -lx NAME | awk '{print \$2}' | grep -qx NAME"`, 1, 0, "/bin/sh"},
		{`"pgrep -lx NAME | grep -q "[0-9] NAME""`, 1, 0, "/bin/sh"},
		{`'pgrep -lx NAME | grep -q "^[0-9]\+ NAME$"'`, 1, 0, "/bin/sh"},
		{`"echo http://x/?a=1&b=$(pidof NAME) >/dev/null; pidof NAME"`, 1, 0, "/bin/sh"},
		{`"echo http://x/?a=1&b=2 | grep -q b=2 && pidof NAME"`, 1, 0, "/bin/sh"},
		{`"pidof NAME" > /dev/null`, 2, 1, "/bin/sh"},
		{`"pidof NAME&&exit 0||exit 1"`, 2, 1, "/bin/sh"},
		{`"pgrep -f NAME 2>/dev/null && echo up"`, 1, 1, "/bin/sh"},
		{`"cd /; /bin/sleep 0; killall -q -s 0 NAME"`, 1, 1, "/bin/sh"},
		{`"pidof NAME || { echo down; exit 1; }"`, 1, 1, "/bin/sh"},
	} {
		t.Run(row.command, func(t *testing.T) {
			name := fmt.Sprintf("s%d-%02d", os.Getpid(), i)
			conf := withCheck("script " + strings.ReplaceAll(row.command, "NAME", name) + "\ninterval 3\nweight -20\nrise 2\nfall 4")
			viaYAML, viaConf := follow(t, conf)
			if len(viaYAML) != row.yaml || len(viaConf) != row.conf {
				t.Fatalf("want %d lines for solevip.yaml and %d for keepalived.conf:\n%s", row.yaml, row.conf, report(importText(t, conf)))
			}
			stop := startService(t, strings.Replace(regexp.MustCompile(`NAME[\w-]*`).FindString(row.command), "NAME", name, 1))
			for _, alive := range []bool{true, false} {
				for _, file := range append(viaYAML, viaConf...) {
					c := load(t, file).Groups[0].Checks[0]
					if got := fmt.Sprint(c.Interval, c.Weight, c.Rise, c.Fall); got != "3s -20 2 4" || c.Script != nil && c.Script.Path != row.shell {
						t.Fatalf("the interval, weight, rise and fall are %s, or the program is not %s:\n%s", got, row.shell, file)
					}
					if err := probe(t, c); (err == nil) != alive {
						t.Errorf("the service runs: %v; the check says: %v\n%s", alive, err, file)
					}
				}
				stop()
			}
		})
	}
}

func probe(t *testing.T, c config.Check) error {
	if c.Process != nil {
		return health.Process{Name: c.Process.Name, Least: c.Process.Least}.Probe(t.Context())
	}
	return health.Script{Path: c.Script.Path, Args: c.Script.Args}.Probe(t.Context())
}

func TestNoAdviceWhereTheIntentIsNotPlain(t *testing.T) {
	for _, conf := range []string{
		withCheck(`script "/usr/bin/curl -sf http://127.0.0.1/?a=1&b=2"`),
		withCheck(`script "/bin/sh -c 'a && b > /dev/null'"`),
		withCheck(`script "/bin/sh -c \"test $(a) = 1\""`),
		withCheck(`script "/bin/bash -c 'a &> /dev/null'"`),
		withCheck(`script "/check 'a|b' '$HOME'"`),
		withCheck(`script "curl -s http://127.0.0.1/ | head -1"`),
		withCheck(`script "/usr/bin/mysqladmin -uroot -pP@ss&word ping"`),
		withCheck(`script "/usr/bin/mysqladmin -uroot -pP@ss&word ping >/dev/null 2>&1"`),
		withCheck(`script /usr/bin/mysqladmin -uroot -pP@ss&word ping`),
		withCheck(`script "redis-cli -a pa$$w0rd ping"`),
		withCheck(`script "redis-cli -a pa$W0rd ping | grep PONG"`),
		withCheck(`script "redis-cli -a $ecret ping"`),
		withCheck(`script "redis-cli -a pass& ping"`),
		withCheck(`script "redis-cli -a pa>ss ping"`),
		vi("A", "eth0", "1", "192.0.2.1", `notify_master "/x -ppa;ss"`),
		vi("A", "eth0", "1", "192.0.2.1", `notify_master "/x -ppa|ss"`),
		vi("A", "eth0", "1", "192.0.2.1", `notify_master "/x -ppa(ss > /log"`),
		withCheck(`script "pgrep -f nginx >/dev/null || systemctl restart nginx"`),
		withCheck(`script "pgrep -af nginx >/dev/null"`),
		withCheck(`script "pkill -0 -f nginx || exit 1"`),
		withCheck(`script "ps aux | cut -c60- | grep nginx"`),
		withCheck(`script "/chk.sh | logger -t chk"`),
		withCheck(`script "/chk.sh |& logger && exit 0 || exit 1"`),
		withCheck(`script "ss -ltn | awk '/:80/'"`),
		withCheck(`script "/chk.sh | sed 1q"`),
		withCheck(`script "/chk.sh | cat"`),
		withCheck(`script "/chk.sh; echo $?"`),
		withCheck(`script "/chk.sh; exit 0"`),
		withCheck(`script "/chk.sh &"`),
		withCheck(`script "/chk.sh || true"`),
		withCheck(`script "/chk.sh && echo 0 || echo 1"`),
		withCheck(`script "/chk.sh || systemctl stop keepalived"`),
		withCheck(`script "/chk.sh || systemctl restart keepalived"`),
		withCheck(`script "if /chk.sh; then echo up; else echo down; fi"`),
		withCheck(`script "/bin/sh -c '/chk.sh &>/dev/null; echo $?'"`),
		withServer("MISC_CHECK {\nmisc_path \"/chk.sh | cat\"\n}"),
		withCheck(`script "killall nginx"`),
		withCheck(`script "killall -0 a-script-with-a-long-name"`),
		withCheck(`script "killall -0 nginx haproxy"`),
		withCheck(`script "pidof -x run.sh"`),
		withCheck(`script "pgrep -f nginx"`),
		withCheck(`script "pgrep ^ngin."`),
		withCheck(`script "/bin/sh -c 'pidof nginx && exit 1 || exit 0'"`),
		withCheck("script /x\ninterval often"),
		withCheck("script /x\ninterval 5h"),
		vi("A", "eth0", "1", "192.0.2.1", "notify_master /x nobody nogroup"),
		vi("A", "eth0", "1", "192.0.2.1", "preempt_delay 10s\nnopreempt"),
		vi("A", "eth0", "1", "192.0.2.1", "preempt_delay 1h"),
		vi("A", "eth0", "1", "192.0.2.1", "advert_int 500ms"),
		vi("A", "eth0", "1", "192.0.2.1", "garp_master_repeat 5s"),
	} {
		if viaYAML, viaConf := follow(t, conf); len(viaYAML)+len(viaConf) > 0 {
			t.Errorf("%s\n%s", conf, report(importText(t, conf)))
		}
	}
}

func TestCopiedScriptsThatControlKeepalived(t *testing.T) {
	dir := t.TempDir()
	write := func(name, text string) string {
		file := filepath.Join(dir, name)
		if err := errors.Join(os.MkdirAll(filepath.Dir(file), 0o700), os.WriteFile(file, []byte(text), 0o600)); err != nil {
			t.Fatal(err)
		}
		return file
	}
	const stops = "#!/bin/sh\npidof nginx || systemctl stop keepalived\n"
	own := write("own.sh", stops)
	write("lb1/stops.sh", stops)
	write("lb1/bin/starts.sh", "/etc/init.d/keepalived restart\n")
	write("lb1/good.sh", "pidof nginx\n")
	if err := os.Symlink(own, filepath.Join(dir, "lb1/link.sh")); err != nil {
		t.Fatal(err)
	}
	instance := func(line string) string { return vi("A", "eth0", "1", "192.0.2.1", line) }
	for conf, want := range map[string]string{
		withCheck("script /etc/keepalived/stops.sh"):                          "changed: script: line 2 of /etc/keepalived/stops.sh on the router stops keepalived.*exit 1",
		withCheck(`script "/bin/sh -c '/etc/keepalived/stops.sh>/dev/null'"`): "stops.sh on the router stops keepalived",
		withCheck(`script "/bin/sh -c 'pidof nginx || pkill keepalived'"`):    "the command stops keepalived",
		instance(`notify_fault "bash /etc/keepalived/bin/starts.sh"`):         "changed: notify_fault: A: line 1 of .* starts keepalived",
		instance(`notify_fault "systemctl restart keepalived" root`):          "the command starts keepalived",
		withCheck("script /etc/keepalived/good.sh"):                           "",
		withCheck("script /etc/keepalived/link.sh"):                           "",
		withCheck("script /etc/keepalived/../../../own.sh"):                   "",
		withCheck("script " + own):                                            "",
	} {
		res, err := Import([]Source{{Path: write("lb1/keepalived.conf", conf)}}, Options{})
		got := report(res)
		if err != nil || !regexp.MustCompile(want).MatchString(got) || want == "" && !strings.Contains(got, "mapped: script") {
			t.Errorf("%s: %v; want %q in\n%s", conf, err, want, got)
		}
	}
}

func TestALineWithMacrosIsNotReplaced(t *testing.T) {
	for _, conf := range []string{"$N=nginx\n" + withCheck(`script "/x ${N} | grep y"`), withCheck(`@a script "/x | grep y"`)} {
		if viaYAML, viaConf := follow(t, conf); len(viaYAML) != 1 || len(viaConf) != 0 {
			t.Errorf("%s\n%s", conf, report(importText(t, conf)))
		}
	}
}

// Each command must write "got" and its arguments to the file LOG.
func TestAdvisedScriptsGetTheirArguments(t *testing.T) {
	need.Programs(t, "bash")
	instance := func(line string) string { return vi("A", "eth0", "1", "192.0.2.1", line) }
	notify := func(key string) func(config.Config) (string, []string, string) {
		return func(c config.Config) (string, []string, string) {
			k := c.Notify[0].Keepalived
			return k.Programs()[key].Path, k.Programs()[key].Args, k.User
		}
	}
	misc := func(c config.Config) (string, []string, string) {
		s := c.Groups[0].VirtualServers[0].Checks[0].Script
		return s.Path, s.Args, fmt.Sprint(s.User, " ", s.SetsWeight)
	}
	up := func(c config.Config) (string, []string, string) {
		s := c.Groups[0].VirtualServers[0].RealServers[0].OnUp
		return s.Path, s.Args, s.User
	}
	reader := func(c config.Config) (string, []string, string) {
		return c.Notify[0].FIFO.Reader.Path, c.Notify[0].FIFO.Reader.Args, c.Notify[0].FIFO.User
	}
	const state = "INSTANCE A MASTER 100"
	for _, row := range []struct {
		conf           string
		program        func(config.Config) (path string, args []string, user string)
		appended, want string
		user           string
	}{
		{instance(`notify_master "SCRIPT up >> LOG" nobody`), notify("master"), "", "got up", "nobody"},
		{instance(`notify_backup SCRIPT down &> LOG`), notify("backup"), "", "got down", ""},
		{instance(`notify "SCRIPT web 2>&1 | cat > LOG"`), notify("notify"), state, "got web " + state, ""},
		{instance(`notify "/bin/sleep 0; cd / && /bin/sh SCRIPT > LOG || true"`), notify("notify"), state, "got " + state, ""},
		{instance(`notify "SCRIPT $3 $1 > LOG"`), notify("notify"), state, "got MASTER INSTANCE", ""},
		{withServer("MISC_CHECK {\nmisc_path \"SCRIPT a &> LOG\"\nmisc_dynamic\nuser nobody\n}"), misc, "", "got a", "nobody true"},
		{withServer(`notify_up "SCRIPT up > LOG" nobody`), up, "", "got up", "nobody"},
		{"global_defs {\nnotify_fifo /f\nnotify_fifo_script \"SCRIPT > LOG\"\n}\n" + instance(""), reader, "/f", "got /f", ""},
	} {
		dir := t.TempDir()
		script, log := filepath.Join(dir, "script"), filepath.Join(dir, "log")
		if err := os.WriteFile(script, []byte("#!/bin/sh\necho got \"$@\"\n"), 0o700); err != nil {
			t.Fatal(err)
		}
		conf := strings.NewReplacer("SCRIPT", script, "LOG", log).Replace(row.conf)
		viaYAML, viaConf := follow(t, conf)
		if len(viaYAML) != 1 || len(viaConf) != 1 || viaYAML[0] != viaConf[0] {
			t.Errorf("want one line for each file, with the same result:\n%s%s\n%s", report(importText(t, conf)), viaYAML, viaConf)
			continue
		}
		path, args, user := row.program(load(t, viaYAML[0]))
		wantUser := cmp.Or(row.user, defaultScriptUser)
		out, err := exec.Command(path, append(args, strings.Fields(row.appended)...)...).CombinedOutput()
		if got, _ := os.ReadFile(log); err != nil || string(got) != row.want+"\n" || user != wantUser {
			t.Errorf("%s %q as %q: %v %s; it wrote %q, want %q", path, args, user, err, out, got, row.want)
		}
	}
}

func TestAdvisedDurations(t *testing.T) {
	instance := func(line string) string { return vi("A", "eth0", "1", "192.0.2.1", line) }
	global := func(line string) string {
		return "global_defs {\nsmtp_alert\nnotification_email {\na@example.org\n}\n" + line + "\n}\n" + instance("")
	}
	check := func(line string) string { return withCheck("script /x\n" + line) }
	tcp := func(line string) string { return withServer("TCP_CHECK {\n" + line + "\n}") }
	for _, row := range []struct {
		conf         string // with VALUE
		written      string
		read         string // what keepalived 2.2.7 makes of it; "" if it ignores the line
		meant        string
		yaml         string
		notInTheConf bool
	}{
		{instance("preempt_delay VALUE"), "10s", "", "10", "preempt_delay: 10s", false},
		{instance("preempt_delay VALUE"), "5min", "", "300", "preempt_delay: 5m0s", false},
		{instance("preempt_delay VALUE"), "10;", "", "10", "preempt_delay: 10s", false},
		{instance("advert_int VALUE"), "1s", "", "1", "advert_interval: 1s", false},
		{instance("advert_int VALUE"), "2Sec", "", "2", "advert_interval: 2s", false},
		{instance("advert_int VALUE\nversion 3"), "500ms", "", "0.5", "advert_interval: 500ms", false},
		{instance("garp_master_delay VALUE"), "9s", "9", "9", "delay: 9s", false},
		{instance("garp_master_refresh VALUE"), "2m", "2", "120", "refresh: 2m0s", false},
		{check("timeout 1\ninterval VALUE"), "2s", "2", "2", "interval: 2s", false},
		{check("timeout 1\ninterval VALUE"), "500ms", "500", "0.5", "interval: 500ms", true},
		{check("timeout VALUE"), "1m30s", "1", "90", "timeout: 1m30s", false},
		{global("vrrp_startup_delay VALUE"), "5s", "", "5", "start_delay: 5s", false},
		{global("vrrp_garp_master_delay VALUE"), "3s", "3", "3", "delay: 3s", false},
		{global("vrrp_garp_interval VALUE"), "100ms", "", "0.1", "interval: 100ms", false},
		{global("smtp_connect_timeout VALUE"), "17s", "17", "17", "timeout: 17s", false},
		{global("lvs_timeouts tcp VALUE udp 7") + strings.TrimSuffix(tcp(""), instance("")), "15m", "", "900", "", false},
		{tcp("delay_loop VALUE"), "6s", "", "6", "interval: 6s", false},
		{tcp("connect_timeout VALUE"), "3s", "", "3", "timeout: 3s", false},
		{tcp("delay_before_retry VALUE"), "4s", "", "4", "retry_interval: 4s", false},
		{tcp("warmup VALUE"), "4s", "", "4", "warmup: 4s", false},
		{withServer("MISC_CHECK {\nmisc_path /x\nmisc_timeout VALUE\n}"), "8s", "8", "8", "timeout: 8s", false},
		{strings.Replace(tcp(""), "TCP\n", "TCP\npersistence_timeout VALUE\n", 1), "50s", "", "50", "timeout: 50s", false},
		{"interface_up_down_delays {\neth0 2 VALUE\n}\n" + instance(""), "4s", "", "4", "", false},
		{"vrrp_track_process p {\nprocess x\ndelay VALUE\n}\n" + instance("track_process {\np\n}"), "3s", "", "3", "", false},
	} {
		with := func(value string) string { return strings.Replace(row.conf, "VALUE", value, 1) }
		res, want := importText(t, with(row.written)), string(importText(t, with(row.meant)).File)
		if got := string(importText(t, with(cmp.Or(row.read, "bad"))).File); got != string(res.File) {
			t.Errorf("%s is not imported as keepalived reads it:\n%s", row.written, res.File)
		}
		_, viaConf := follow(t, with(row.written))
		if row.notInTheConf != (len(viaConf) == 0) || len(viaConf) > 0 && viaConf[0] != want {
			t.Errorf("%s gives\n%s\nwant\n%s", report(res), viaConf, want)
		}
		if row.yaml != "" && !(strings.Contains(report(res), "solevip.yaml: "+row.yaml+"\n") && strings.Contains(want, row.yaml)) {
			t.Errorf("want %q in\n%sand in\n%s", row.yaml, report(res), want)
		}
	}
}

// A script without a timeout gets its interval as one.
func TestAdvisedIntervalCoversTheTimeout(t *testing.T) {
	printedKey := regexp.MustCompile(`(?m)^    (?:write in solevip.yaml|and beside it): (\w+)(: .*)`)
	for lines, want := range map[string]string{
		"interval 500ms":         "500ms 500ms",
		"interval 1m":            "1m0s 1m0s",
		"interval 1m\ntimeout 3": "1m0s 3s",
	} {
		res := importText(t, withCheck("script /x\n"+lines))
		file := string(res.File)
		for _, m := range printedKey.FindAllStringSubmatch(report(res), -1) {
			file = regexp.MustCompile(`(?m) `+m[1]+`: .*`).ReplaceAllString(file, " "+m[1]+m[2])
		}
		if c := load(t, file).Groups[0].Checks[0]; fmt.Sprint(c.Interval, c.Timeout) != want {
			t.Errorf("want the interval and timeout %s after\n%s%s", want, report(res), file)
		}
	}
}

// keepalived ignores the delay beside state MASTER, so only solevip's file can have it.
func TestADelayBesideStateMaster(t *testing.T) {
	for _, delay := range []string{"10", "10s"} {
		viaYAML, viaConf := follow(t, vi("A", "eth0", "1", "192.0.2.1", "preempt_delay "+delay+"\nstate MASTER\npriority 150"))
		if len(viaConf) != 0 || len(viaYAML) != 1 || load(t, viaYAML[0]).Groups[0].PreemptDelays["x"].Seconds() != 10 {
			t.Errorf("%s\n%s", viaYAML, viaConf)
		}
	}
}

// The other advice names keys. With those, check must accept the file.
func TestAdvisedKeysAreAccepted(t *testing.T) {
	instance := func(line string) string { return vi("A", "eth0", "1", "192.0.2.1", line) }
	for _, row := range []struct{ conf, advice, before, entry string }{
		{instance("debug 1"), `write (log: .*)`, "groups:", "%s\n"},
		{"vrrp_strict\n" + instance(""), `write (accept_mode: \w+)`, "        vrid:", "        %s\n"},
		{instance("virtual_routes {\n10.9.0.0/16 dev 10\n}"), `add the check (.*)`, "    instances:", "    checks: [%s]\n"},
		{instance("notify_master /x\nnotify_master_rx_lower_pri /y"), `script and (events: \S+)`, "  - keepalived:", "  - {script: /y, %s}\n"},
		{vi("A", "eth0", "1", "192.0.2.1\n2001:db8::1", ""), `write it under (\w+)`, "        vrid:", "        %s: [\"2001:db8::1\"]\n"},
	} {
		res := importText(t, row.conf)
		m := regexp.MustCompile(row.advice).FindStringSubmatch(report(res))
		if m == nil || !strings.Contains(string(res.File), "\n"+row.before) {
			t.Fatalf("no %q in\n%sor no %q in\n%s", row.advice, report(res), row.before, res.File)
		}
		sound(t, strings.Replace(string(res.File), "\n"+row.before, "\n"+fmt.Sprintf(row.entry, m[1])+row.before, 1))
	}
}

package agent

import (
	"strings"
	"testing"
	"time"

	"github.com/solevip/solevip/internal/service"
)

const sample = `<resource-agent name="own"><longdesc>TEXT</longdesc><parameters>
<parameter name="password"><content type="string"/></parameter>
<parameter name="passwd"><deprecated><replaced-with name="password"/></deprecated></parameter>
<parameter name="count" required="1"><content type="integer" default="1"/></parameter>
<parameter name="force"><longdesc>Or "safe".</longdesc><content type="boolean" default="no"/></parameter>
<parameter name="mode"><content type="select"><option value="fast"/><option value="slow"/></content></parameter>
</parameters><actions>
<action name="start" timeout="2m"/><action name="stop"/>
<action name="monitor" timeout="15" depth="0"/><action name="monitor" timeout="60s" depth="10"/>
</actions></resource-agent>`

var sloppy = map[string]string{
	"plain":            sample,
	"Latin-1":          `<?xml version="1.0" encoding="ISO-8859-1"?>` + strings.Replace(sample, "TEXT", "gr\xfc\xdf", 1),
	"other lines":      "\ufeffwarning: 1 < 2\n" + sample + "\nbye",
	"bare ampersand":   strings.Replace(sample, "TEXT", "a && b &nbsp;", 1),
	"bare placeholder": strings.Replace(sample, "TEXT", "/run/<name>.pid", 1),
}

func TestMetaData(t *testing.T) {
	for name, text := range sloppy {
		d, err := parseMetaData(text)
		if err != nil || len(d.parameters) != 5 || d.Start != 2*time.Minute || d.Stop != defaultTimeout || d.Monitor != 15*time.Second {
			t.Errorf("%s: %+v, %v", name, d, err)
		}
	}
	for _, text := range []string{"", "usage: own start|stop", sample[:len(sample)-30], strings.Replace(sample, "</parameters>", "", 1)} {
		if _, err := parseMetaData(text); err == nil {
			t.Errorf("no error for %q", text)
		}
	}
}

func TestTimeouts(t *testing.T) {
	for text, want := range map[string]time.Duration{
		"20": 20 * time.Second, " 20 S": 20 * time.Second, "1.5min": 90 * time.Second, "500ms": time.Second / 2,
		"99999999999999999999h": longestTimeout, "-1": 0, "2 weeks": 0, "": 0,
	} {
		if got := parseTimeout(text); got != want {
			t.Errorf("%q: got %v, want %v", text, got, want)
		}
	}
}

func FuzzMetaData(f *testing.F) {
	for _, text := range sloppy {
		f.Add(text, "mode", "quick")
	}
	f.Fuzz(func(t *testing.T, text, option, value string) {
		d, err := parseMetaData(text)
		if err != nil {
			return
		}
		if min(d.Start, d.Stop, d.Monitor) <= 0 || max(d.Start, d.Stop, d.Monitor) > longestTimeout {
			t.Errorf("time-outs of %+v", d)
		}
		for _, found := range d.checkOptions(service.Agent{Options: map[string]string{option: value}}) {
			if strings.ContainsAny(found.Key+found.What+found.Remedy, "\n\x1b") {
				t.Errorf("not one line: %#v", found)
			}
		}
	})
}

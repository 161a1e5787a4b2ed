package agent

import (
	"cmp"
	"encoding/xml"
	"errors"
	"regexp"
	"strconv"
	"strings"
	"time"
)

// parameter is one option in the meta-data.
type parameter struct {
	Name       string `xml:"name,attr"`
	Required   string `xml:"required,attr"`
	Short      string `xml:"shortdesc"`
	Long       string `xml:"longdesc"`
	Deprecated *struct {
		By []struct {
			Name string `xml:"name,attr"`
		} `xml:"replaced-with"`
	} `xml:"deprecated"`
	Content struct {
		Type    string `xml:"type,attr"`
		Default string `xml:"default,attr"`
		Choices []struct {
			Value string `xml:"value,attr"`
		} `xml:"option"`
	} `xml:"content"`
}

// parseMetaData is lenient, because agents print their XML from shell scripts. It accepts other
// lines around it, a bare ampersand, and descriptions in any encoding that extends ASCII.
func parseMetaData(text string) (Description, error) {
	begin := strings.Index(text, "<resource-agent")
	if begin < 0 {
		return Description{}, errors.New("the XML has no resource-agent element")
	}
	var document struct {
		Parameters []parameter `xml:"parameters>parameter"`
		Actions    []struct {
			Name    string `xml:"name,attr"`
			Timeout string `xml:"timeout,attr"`
			Depth   string `xml:"depth,attr"`
		} `xml:"actions>action"`
	}
	decoder := xml.NewDecoder(strings.NewReader(strings.ToValidUTF8(text[begin:], "?")))
	decoder.Strict = false
	if err := decoder.Decode(&document); err != nil {
		return Description{}, err
	}
	if len(document.Actions) == 0 { // an element that was not closed may hide them, and promote with them
		return Description{}, errors.New("the XML lists no actions")
	}
	d := Description{parameters: map[string]parameter{}}
	for _, p := range document.Parameters {
		d.parameters[p.Name] = p
	}
	advised := map[string]time.Duration{}
	for _, a := range document.Actions {
		d.promotes = d.promotes || a.Name == "promote"
		if a.Depth == "" || a.Depth == "0" {
			advised[a.Name] = max(advised[a.Name], parseTimeout(a.Timeout))
		}
	}
	d.Start = cmp.Or(advised[start.name], defaultTimeout)
	d.Stop = cmp.Or(advised[stop.name], defaultTimeout)
	d.Monitor = cmp.Or(advised[monitor.name], defaultTimeout)
	return d, nil
}

const longestTimeout = 24 * time.Hour

var (
	timeoutText  = regexp.MustCompile(`^\s*(\d+(?:\.\d+)?)\s*([a-z]*)\s*$`)
	timeoutUnits = map[string]time.Duration{
		"ms": time.Millisecond, "msec": time.Millisecond, "": time.Second, "s": time.Second, "sec": time.Second,
		"m": time.Minute, "min": time.Minute, "h": time.Hour, "hr": time.Hour, "d": 24 * time.Hour,
	}
)

// parseTimeout returns 0 for a text that it can't read.
func parseTimeout(text string) time.Duration {
	found := timeoutText.FindStringSubmatch(strings.ToLower(text))
	if found == nil {
		return 0
	}
	number, err := strconv.ParseFloat(found[1], 64)
	if err != nil {
		return 0
	}
	return time.Duration(min(number*float64(timeoutUnits[found[2]]), float64(longestTimeout)))
}

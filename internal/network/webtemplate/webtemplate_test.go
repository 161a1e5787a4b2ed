package webtemplate

import (
	"encoding/json"
	"slices"
	"testing"
)

func TestBodies(t *testing.T) {
	for _, row := range []struct{ text, body, kind string }{
		{` {"n": "{target}", "on": {action:false|true}, "p": {}}`, ` {"n": "a\"{epoch} b", "on": false, "p": {}}`, jsonType},
		{`[{epoch}]`, `[7]`, jsonType},
		{`{"template": "{{ states('a') }}"}`, `{"template": "{{ states('a') }}"}`, jsonType},
		{"<n>{target}</n>", "<n>a&#34;{epoch} b</n>", "application/xml"},
		{"n={target}&do={action}\n", "n=a%22%7Bepoch%7D%20b&do=off", "application/x-www-form-urlencoded"},
		{"{action:OFF|ON}", "OFF", "text/plain"},
	} {
		body, kind := Body(row.text, Values{Action: "off", Target: `a"{epoch} b`, Epoch: 7})
		if err := CheckBody(row.text, "off"); body != row.body || kind != row.kind || err != nil {
			t.Errorf("%s: got %s as %s, %v", row.text, body, kind, err)
		}
	}
}

func TestOnlyDifferentRequestsHaveAnAction(t *testing.T) {
	for text, want := range map[string]bool{"{action}": true, "{action:0|1}": true, "{action:0|0}": false, "{target}/off": false} {
		if HasAction(text) != want {
			t.Errorf("%s: want %v", text, want)
		}
	}
}

func TestSecretsAreFoundByName(t *testing.T) {
	for _, text := range []string{`{"Token": "a\u0026b c"}`, "x=1&password=a%26b+c&y=2", "<apiKey>a&amp;b c</apiKey>"} {
		if got := Secrets(text); !slices.Contains(got, "a&b c") {
			t.Errorf("%s: got %q", text, got)
		}
	}
	if got := Secrets(`{"entity_id": "switch.auth1", "state": "off"}`); got != nil {
		t.Errorf("got %q", got)
	}
}

// No text panics, and no node's name changes the structure of a JSON body.
func FuzzBody(f *testing.F) {
	f.Add(`{"a": {action:0|1}, "token": "\`)
	f.Fuzz(func(t *testing.T, text string) {
		_, _, _ = CheckBody(text, "off"), CheckURL(text, "status"), Secrets(text)
		body, _ := Body(`["{target}"]`, Values{Target: text})
		var got []string
		if err := json.Unmarshal([]byte(body), &got); err != nil || !slices.Equal(got, []string{string([]rune(text))}) {
			t.Errorf("%q became %s: %v", text, body, err)
		}
	})
}

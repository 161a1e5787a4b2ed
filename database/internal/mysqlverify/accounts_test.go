package mysqlverify

import "testing"

func TestAccountsDifferOnlyInWhatReplicates(t *testing.T) {
	for _, c := range []struct {
		name, a, b string
		equal      bool
	}{
		{"times and versions", `{"password_last_changed": 5, "version_id": 1}`, `{"password_last_changed": 6}`, true},
		{"an expired password", `{"password_last_changed": 5}`, `{"password_last_changed": 0}`, false},
		{"the last privilege", `{"access": 18446744073709551615}`, `{"access": 18446744073709551614}`, false},
		{"the order of restrictions", `{"r": [{"d": "a"}, {"d": "b"}]}`, `{"r": [{"d": "b"}, {"d": "a"}]}`, true},
		{"a password", `{"authentication_string": "a"}`, `{"authentication_string": "b"}`, false},
		{"a salt", `{"auth_or": [{"plugin": "parsec", "authentication_string": "a"}]}`,
			`{"auth_or": [{"plugin": "parsec", "authentication_string": "b"}]}`, true},
	} {
		if equal := normalizeJSON(c.a) == normalizeJSON(c.b); equal != c.equal {
			t.Errorf("%s: equal is %v", c.name, equal)
		}
	}
}

package config

import (
	"os"
	"strings"
	"testing"
)

func TestANewBootMayProveNothing(t *testing.T) {
	b, err := os.ReadFile("testdata/files/example.yaml")
	if err != nil {
		t.Fatal(err)
	}
	for _, row := range []struct {
		accept           string
		counts, anywhere bool
	}{
		{"", true, false},
		{"accept: [released, power-off-verified]", false, false},
		{"accept: [released, power-off-verified, new-boot]", true, true},
	} {
		text := strings.Replace(string(b), "    protection: fence", "    "+row.accept+"\n    protection: fence", 1)
		c, err := Parse("c.yaml", []byte(text), Options{})
		if err != nil {
			t.Fatal(err)
		}
		if g := c.Groups[0]; g.CountsNewBoot() != row.counts || g.NewBootAnywhere != row.anywhere {
			t.Errorf("%q: a new boot counts: %v, anywhere: %v", row.accept, g.CountsNewBoot(), g.NewBootAnywhere)
		}
	}
}

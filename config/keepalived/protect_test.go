package keepalived

import (
	"fmt"
	"net/netip"
	"strings"
	"testing"
)

func TestRoutersBecomeTheirMembers(t *testing.T) {
	peers := func(list ...string) string { return "unicast_peer {\n" + strings.Join(list, "\n") + "\n}\n" }
	const a, b, c = "10.0.0.5", "10.0.0.6", "10.0.0.7"
	for name, row := range map[string]struct {
		files []string // each file's name, and the lines of its instance
		want  string   // the files of lb1, lb2 and lb3, or an error
	}{
		"peers before the order": {[]string{"backup", peers(a), "master", peers(b)}, "[master backup]"},
		"peers before the name":  {[]string{"lb1", peers(a), "lb2", peers(b)}, "[lb2 lb1]"},
		"three routers":          {[]string{"z", peers(a, b), "x", peers(b, c), "y", peers(a, c)}, "[x y z]"},
		"one list for all":       {[]string{"lb2", peers(a, b), "lb1", peers(a, b)}, "[lb1 lb2]"},
		"its own source listed":  {[]string{"y", peers(a, b) + "unicast_src_ip " + b, "x", peers(a, b)}, "[x y]"},
		"multicast by name":      {[]string{"lb2", "", "lb1", ""}, "[lb1 lb2]"},
		"multicast by order":     {[]string{"y", "", "x", ""}, "[y x]"},
		"one file twice":         {[]string{"x", peers(b), "y", peers(b)}, "y has 10.0.0.6 as a unicast peer, so it is not the file of lb2"},
	} {
		t.Run(name, func(t *testing.T) {
			files := map[string]string{}
			var sources []Source
			o := memory(files)
			for i := range len(row.files) / 2 {
				files[row.files[2*i]] = vi("A", "eth0", "1", "192.0.2.1", row.files[2*i+1])
				sources = append(sources, Source{Path: row.files[2*i]})
				o.Members = append(o.Members, Member{fmt.Sprint("lb", i+1), netip.MustParseAddr([]string{a, b, c}[i])})
			}
			res, err := Import(sources, o)
			got := fmt.Sprint(err)
			if err == nil {
				got = fmt.Sprint(each(o.Members, func(m Member) string { return res.Protected.Source(m.Name) }))
			}
			if !strings.Contains(got, row.want) {
				t.Errorf("got %s, want %s\n%s", got, row.want, report(res))
			}
		})
	}
}

// The files name the routers, and the second instance has their addresses the other way round.
func TestAnotherMembersAddressIsRefused(t *testing.T) {
	conf := func(own, other string) string {
		return vi("A", "eth0", "1", "192.0.2.1", "unicast_peer {\n"+other+"\n}") + vi("B", "eth0", "2", "192.0.2.2", "unicast_peer {\n"+own+"\n}")
	}
	o := memory(map[string]string{"lb1": conf("10.0.0.5", "10.0.0.6"), "lb2": conf("10.0.0.6", "10.0.0.5")})
	o.Members = []Member{{"lb1", netip.MustParseAddr("10.0.0.5")}, {"lb2", netip.MustParseAddr("10.0.0.6")}}
	const want = "B: lb1 would send adverts from 10.0.0.6, which is the address of lb2"
	if _, err := Import([]Source{{Path: "lb1"}, {Path: "lb2"}}, o); !strings.Contains(fmt.Sprint(err), want) {
		t.Errorf("got %v, want %s", err, want)
	}
}

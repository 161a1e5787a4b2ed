package scaffold

import (
	"os"
	"strings"
	"testing"
)

func TestInitWithAnAsynchronousMember(t *testing.T) {
	t.Chdir(t.TempDir())
	if err := os.WriteFile("pass", []byte("secret"), 0o600); err != nil {
		t.Fatal(err)
	}
	run := func(flags string) (string, error) {
		c, out := NewCommand(), &strings.Builder{}
		c.SetOut(out)
		c.SetErr(out)
		c.SetIn(strings.NewReader(""))
		c.SetArgs(strings.Fields(`--cluster shop --members db1=192.0.2.1,db2=192.0.2.2,db3=192.0.2.3 --group shop --vip 192.0.2.100/24 --interface eth0
			--ipmi db1=192.0.2.11,db2=192.0.2.12,db3=192.0.2.13 --ipmi-user fence --ipmi-password-file pass ` + flags))
		err := c.ExecuteContext(t.Context())
		return out.String(), err
	}
	for _, wrong := range []string{"--async db3", "--database mysql --async db4", "--database mysql --async db2,db3"} {
		if _, err := run(wrong); err == nil || !strings.Contains(err.Error(), "--async: ") {
			t.Errorf("%s: %v", wrong, err)
		}
	}
	if out, err := run("--database mysql --async db3"); err != nil || strings.Contains(out, "--to db3") || !strings.Contains(out, "asynchronous member votes") {
		t.Fatalf("%v\n%s", err, out)
	}
	file, _ := os.ReadFile("shop/db1/solevip.yaml")
	if !strings.Contains(string(file), `{kind: mysql, async: ["db3"]}`) {
		t.Errorf("the file lacks the key:\n%s", file)
	}
}

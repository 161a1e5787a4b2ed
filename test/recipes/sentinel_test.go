package recipes_test

import (
	"fmt"
	"os"
	"testing"
	"time"

	"github.com/solevip/solevip/test/kit/lab"
	"github.com/solevip/solevip/test/kit/tier"
)

const redisPassword = "s3cret"

const redisConf = `dir /srv
pidfile /srv/redis.pid
requirepass ` + redisPassword + `
masterauth ` + redisPassword + `
repl-diskless-sync-delay 0
`

// sentinelConf is quicker than the defaults, with which a split vote is repeated after six minutes.
const sentinelConf = `dir /srv
sentinel monitor mymaster %s 6379 2
sentinel auth-pass mymaster ` + redisPassword + `
sentinel down-after-milliseconds mymaster 8000
sentinel failover-timeout mymaster 10000
`

// cutRedis parts a machine's Redis and Sentinel from the other machines'. solevip and the client
// still get through, so the lease can't help: only the check moves the VIP.
const cutRedis = `nft -f - <<END
table ip cut {
	chain in {
		type filter hook input priority 0
		iif lo accept
		ip saddr 10.77.0.100 accept
		tcp dport { 6379, 26379 } drop
		tcp sport { 6379, 26379 } drop
	}
}
END`

const (
	redisCLI    = "REDISCLI_AUTH=" + redisPassword + " timeout 5 redis-cli "
	sentinelCLI = "timeout 5 redis-cli -p 26379 "
)

func TestFollowSentinelsPrimary(t *testing.T) {
	tier.Long(t)
	s := newSentinelSite(t)
	s.must(s.Up())
	s.redisWritesTo("db1")
	s.redisReplicates("db2")
	s.followsManager("Sentinel", "db1", "db2")

	t.Log("the replica may not be promoted, and then hangs")
	s.do("db2", redisCLI+"config set replica-priority 0")
	s.allReport("no failover is possible", "replica-priority 0")
	s.do("db2", redisCLI+"config set replica-priority 100")
	s.do("db2", "kill -STOP $(cat /srv/redis.pid)")
	s.allReport("no failover is possible", "Redis on port 6379 is not responding")
	s.do("db2", "kill -CONT $(cat /srv/redis.pid)")
	s.allReport("db2 can take over")
	s.neverHeld("db2", s.since)

	t.Log("a planned failover")
	s.await("Sentinel begins", s.prints("arb", sentinelCLI+"sentinel failover mymaster", "OK"))
	s.redisWritesTo("db2")
	s.redisReplicates("db1")

	t.Log("the master is cut off")
	s.do("db2", cutRedis)
	s.redisWritesTo("db1")
	s.must(s.stillMaster("db2"))
	s.do("db2", "nft delete table ip cut")
	s.redisReplicates("db2")

	t.Log("the master loses power")
	s.must(s.PowerOff("db1"))
	s.redisWritesTo("db2")

	// Most Sentinels are then out of db2's reach, too. So the VIP is free, and db1 must not take it.
	t.Log("the former master returns, and hears nothing of the failover")
	back := time.Now()
	s.do("db1", cutRedis)
	s.must(s.PowerOn("db1"))
	s.await("db1 calls itself master", func() error { return s.stillMaster("db1") })
	s.do("arb", cutRedis)
	s.awaitHolder()
	s.await("db1 knows why it is unfit", s.prints("db1", command("status"), "only 1 of 3 Sentinels agree"))
	s.allReport("shop is down", "Sentinels agree")
	s.do("arb", "nft delete table ip cut")
	s.do("db1", "nft delete table ip cut")
	s.redisReplicates("db1")
	s.redisWritesTo("db2")
	s.neverHeld("db1", back)
}

// newSentinelSite has Redis on the members, with db1 as the master, and a Sentinel on every machine.
func newSentinelSite(t *testing.T) *site {
	const recipe = "Follow Sentinel's primary"
	install, check := shown(t, recipe, "sh", 1)[0], shown(t, recipe, "yaml", 1)[0]
	server := program(t, "redis-check-rdb") // it is the server, too, when it is called by that name
	own, _ := initCommands(t)
	s := newSite(t, own, lab.Options{})
	s.paste(func(file string) string { return file + check })
	for _, n := range s.Machines() {
		s.must(os.Symlink(server, s.Own(n.Name, private+"/redis-server")))
		s.write(n.Name, "sentinel.conf", fmt.Sprintf(sentinelConf, address("db1")))
		services := "./redis-server /srv/sentinel.conf --sentinel &\n"
		if n.Member {
			services += "./redis-server /srv/redis.conf &\n"
			s.do(n.Name, install)
			s.must(os.WriteFile(s.Own(n.Name, configDir+"/redis.pass"), []byte(redisPassword+"\n"), 0o600))
		}
		s.write(n.Name, "services", services)
	}
	s.write("db1", "redis.conf", redisConf)
	s.write("db2", "redis.conf", redisConf+"replicaof "+address("db1")+" 6379\n")
	return s
}

// redisWritesTo waits until a client's write through the VIP arrives at a node.
func (s *site) redisWritesTo(node string) {
	s.t.Helper()
	s.awaitHolder(node)
	value := time.Now().Format(time.RFC3339Nano)
	s.await("a client writes to "+node, s.prints("client",
		fmt.Sprintf("%s -h %s set at %s; %[1]s -h %[4]s get at", redisCLI, lab.VIP, value, address(node)), "OK\n"+value))
}

// redisReplicates waits until a node is a replica that every Sentinel could promote.
func (s *site) redisReplicates(node string) {
	s.t.Helper()
	s.await(node+" is a replica", s.prints(node, redisCLI+"info replication", "master_link_status:up"))
	for _, n := range s.Machines() {
		s.await(n.Name+" knows the replica", s.prints(n.Name, sentinelCLI+"--csv sentinel replicas mymaster",
			fmt.Sprintf(`"master-link-status","ok","master-host",%q`, address(lab.Other(node)))))
		s.await(n.Name+" knows the Sentinels", s.prints(n.Name, sentinelCLI+"sentinel ckquorum mymaster", "OK 3 usable"))
	}
}

// stillMaster returns nil if a node's Redis and its Sentinel both say that it is the master.
func (s *site) stillMaster(node string) error {
	if err := s.prints(node, redisCLI+"info replication", "role:master")(); err != nil {
		return err
	}
	return s.prints(node, sentinelCLI+"sentinel get-master-addr-by-name mymaster", address(node))()
}

package milenatest

import (
	"fmt"
	"net"
	"os"
	"strings"
	"testing"
)

func TestABrokerLastsForItsTest(t *testing.T) {
	temporary := t.TempDir()
	t.Setenv("TMPDIR", temporary)
	expectDirectories := func(t *testing.T, count int) {
		entries, err := os.ReadDir(temporary)
		if err != nil || len(entries) != count {
			t.Fatalf("expected %d directories: %v, %v", count, entries, err)
		}
	}

	t.Run("with a broker", func(t *testing.T) {
		broker := Broker(t, "--all")
		expectDirectories(t, 1)

		for _, address := range []string{broker.Bootstrap, broker.Registry, broker.Connect, broker.SQL, broker.Console} {
			connection, err := net.Dial("tcp", strings.TrimPrefix(address, "http://"))
			check(t, err)
			connection.Close()
		}
	})
	expectDirectories(t, 0)
}

func TestAClusterFailsOnCommand(t *testing.T) {
	cluster := Cluster(t, "--nodes=2")
	if len(cluster.Brokers()) != 2 {
		t.Fatal(cluster.Brokers())
	}

	cluster.Call(t, "POST", "/faults", Fields{"kind": "kill", "node": 2, "down": "1h"})
	expect(t, string(cluster.Call(t, "GET", "/history", nil)), "kill n2")

	defer func() { expect(t, recover(), "meteor") }()
	cluster.Call(panicking{t}, "POST", "/faults", Fields{"kind": "meteor", "node": 1})
}

func TestAFailedStartGivesItsReason(t *testing.T) {
	defer func() { expect(t, recover(), "num.partitions") }()
	Broker(panicking{t}, "--set=num.partitions=many")
}

// panicking lets a test see the message of a failure.
type panicking struct{ testing.TB }

func (panicking) Fatalf(format string, arguments ...any) {
	panic(fmt.Sprintf(format, arguments...))
}

func expect(t *testing.T, text any, part string) {
	t.Helper()
	if !strings.Contains(fmt.Sprint(text), part) {
		t.Errorf("%q is not in %v", part, text)
	}
}

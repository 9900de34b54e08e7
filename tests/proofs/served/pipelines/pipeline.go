// Copies records in transactions with franz-go. ../test_scenarios.py describes its arguments.
package main

import (
	"context"
	"log"
	"os"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
)

func check(err error) {
	if err != nil {
		log.Fatal(err)
	}
}

func main() {
	ctx := context.Background()
	timeout, err := time.ParseDuration(os.Args[2] + "ms")
	check(err)
	session, err := kgo.NewGroupTransactSession(
		kgo.SeedBrokers(strings.Split(os.Args[1], ",")...), kgo.ClientID("pipeline"),
		kgo.TransactionalID("pipeline"), kgo.TransactionTimeout(timeout),
		kgo.ConsumerGroup("pipeline"), kgo.ConsumeTopics("in"), kgo.FetchIsolationLevel(kgo.ReadCommitted()),
		kgo.SessionTimeout(6*time.Second), kgo.HeartbeatInterval(time.Second), kgo.MetadataMinAge(500*time.Millisecond),
	)
	check(err)

	for {
		var copies []*kgo.Record
		session.PollFetches(ctx).EachRecord(func(record *kgo.Record) {
			copies = append(copies, &kgo.Record{Topic: "out", Value: record.Value})
		})
		if len(copies) == 0 {
			continue
		}

		check(session.Begin())
		check(session.ProduceSync(ctx, copies...).FirstErr())
		// After a rebalance the session aborts instead, and goes back to the committed offsets.
		_, err := session.End(ctx, kgo.TryCommit)
		check(err)
	}
}

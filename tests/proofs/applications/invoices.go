// invoices [BUG]: invoices.py with franz-go.
package main

import (
	"context"
	"log"
	"os"
	"strings"

	"github.com/twmb/franz-go/pkg/kgo"
)

func check(err error) {
	if err != nil {
		log.Fatal(err)
	}
}

func main() {
	ctx := context.Background()
	bug := strings.Join(os.Args[1:], " ")

	options := []kgo.Opt{
		kgo.SeedBrokers(strings.Split(os.Getenv("KAFKA_BOOTSTRAP_SERVERS"), ",")...),
		kgo.ConsumerGroup("invoices"),
		kgo.ConsumeTopics("orders"),
		kgo.DisableAutoCommit(),
		kgo.FetchIsolationLevel(kgo.ReadCommitted()),
	}
	if bug == "acks-1" {
		options = append(options, kgo.RequiredAcks(kgo.LeaderAck()), kgo.DisableIdempotentWrite())
	}
	client, err := kgo.NewClient(options...)
	check(err)

	for {
		orders := client.PollFetches(ctx).Records()
		if bug == "commit-first" {
			check(client.CommitRecords(ctx, orders...))
		}

		var invoices []*kgo.Record
		for _, order := range orders {
			invoices = append(invoices, &kgo.Record{Topic: "invoices", Key: order.Key, Value: order.Value})
		}
		deliveries := client.ProduceSync(ctx, invoices...)
		if bug != "ignore-errors" {
			check(deliveries.FirstErr())
		}

		check(client.CommitRecords(ctx, orders...))
	}
}

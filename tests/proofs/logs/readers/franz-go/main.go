// Reads a topic with franz-go.
package main

import (
	"context"
	"log"

	"github.com/twmb/franz-go/pkg/kgo"

	"readers/task"
)

func main() {
	client := task.Must(kgo.NewClient(
		kgo.SeedBrokers(task.Brokers...),
		kgo.ConsumeTopics(task.Topic),
		kgo.ConsumeResetOffset(kgo.NewOffset().AtStart()),
		kgo.FetchIsolationLevel(kgo.ReadCommitted()),
	))

	for {
		fetches := client.PollFetches(context.Background())
		if err := fetches.Err(); err != nil {
			log.Fatal(err)
		}
		for _, record := range fetches.Records() {
			task.Print(record.Offset, record.Key, record.Value)
		}
	}
}

// A member of a consumer group with franz-go: member NAME BOOTSTRAP TOPIC GROUP. ../history.py describes what it prints.
package main

import (
	"context"
	"fmt"
	"log"
	"os"
	"os/signal"
	"strings"
	"syscall"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
)

func main() {
	name, bootstrap, topic, group := os.Args[1], os.Args[2], os.Args[3], os.Args[4]
	client, err := kgo.NewClient(
		kgo.ClientID(name), kgo.SeedBrokers(strings.Split(bootstrap, ",")...),
		kgo.ConsumerGroup(group), kgo.ConsumeTopics(topic), kgo.Balancers(kgo.RangeBalancer()),
		kgo.SessionTimeout(6*time.Second), kgo.HeartbeatInterval(time.Second),
		kgo.DisableAutoCommit(), kgo.BlockRebalanceOnPoll(),
	)
	if err != nil {
		log.Fatal(err)
	}
	stopped, _ := signal.NotifyContext(context.Background(), syscall.SIGTERM)
	for stopped.Err() == nil {
		waiting, cancel := context.WithTimeout(stopped, 200*time.Millisecond)
		fetches := client.PollFetches(waiting)
		cancel()
		next := map[int32]int64{}
		fetches.EachRecord(func(record *kgo.Record) {
			fmt.Printf("%s record %d %d %s\n", name, record.Partition, record.Offset, record.Value)
			next[record.Partition] = record.Offset + 1
			time.Sleep(5 * time.Millisecond)
		})
		if err := client.CommitRecords(context.Background(), fetches.Records()...); err != nil {
			// the partitions now belong to other members, which read these records again
			log.Printf("%s: %v", name, err)
			next = nil
		}
		for partition, offset := range next {
			fmt.Printf("%s committed %d %d\n", name, partition, offset)
		}
		client.AllowRebalance()
	}
	client.CloseAllowingRebalance()
	fmt.Printf("%s left\n", name)
}

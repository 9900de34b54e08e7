// Load for transaction_rate.py, with franz-go: transaction_load BOOTSTRAP TOPIC PARTITIONS PRODUCERS WARM_SECONDS SECONDS.
// Prints `measuring` after the warm-up, and at the end the numbers of measured and of all commits, and p50 and p99 in milliseconds.
package main

import (
	"context"
	"fmt"
	"log"
	"os"
	"runtime/debug"
	"slices"
	"strconv"
	"strings"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
)

var commits atomic.Int64

func check(err error) {
	if err != nil {
		log.Fatal(err)
	}
}

func argument(index int) int {
	number, err := strconv.Atoi(os.Args[index])
	check(err)
	return number
}

func transact(client *kgo.Client, partition int) {
	check(client.BeginTransaction())
	check(client.ProduceSync(context.Background(), &kgo.Record{Partition: int32(partition), Value: make([]byte, 100)}).FirstErr())
	check(client.EndTransaction(context.Background(), kgo.TryCommit))
	commits.Add(1)
}

func main() {
	// the load shares its cores with the server
	debug.SetGCPercent(800)
	topic, partitions := os.Args[2], argument(3)
	clients := make([]*kgo.Client, argument(4))
	for number := range clients {
		client, err := kgo.NewClient(
			kgo.SeedBrokers(strings.Split(os.Args[1], ",")...), kgo.TransactionalID(fmt.Sprint(topic, "-", number)),
			kgo.DefaultProduceTopic(topic), kgo.RecordPartitioner(kgo.ManualPartitioner()), kgo.ProducerLinger(0),
			kgo.ProducerBatchCompression(kgo.NoCompression()), kgo.MetadataMinAge(100*time.Millisecond),
		)
		check(err)
		transact(client, number%partitions)
		clients[number] = client
	}
	start := time.Now().Add(time.Duration(argument(5)) * time.Second)
	end := start.Add(time.Duration(argument(6)) * time.Second)
	results := make(chan []float64)
	for number, client := range clients {
		go func() {
			var latencies []float64
			for began := time.Now(); began.Before(end); began = time.Now() {
				transact(client, number%partitions)
				if began.After(start) {
					latencies = append(latencies, time.Since(began).Seconds()*1000)
				}
			}
			results <- latencies
		}()
	}
	time.Sleep(time.Until(start))
	fmt.Println("measuring")
	var all []float64
	for range clients {
		all = append(all, <-results...)
	}
	slices.Sort(all)
	fmt.Println(len(all), commits.Load(), all[len(all)/2], all[len(all)*99/100])
}

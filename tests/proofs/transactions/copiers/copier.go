// Copies records in transactions with franz-go. ../copying.py describes its arguments and commands.
package main

import (
	"bufio"
	"context"
	"fmt"
	"os"
	"strconv"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
)

func check(err error) {
	if err != nil {
		fmt.Println(err)
		os.Exit(1)
	}
}

func main() {
	ctx, name := context.Background(), os.Args[2]
	timeout, err := time.ParseDuration(os.Args[3] + "ms")
	check(err)
	session, err := kgo.NewGroupTransactSession(
		kgo.SeedBrokers(strings.Split(os.Args[1], ",")...), kgo.TransactionalID(name), kgo.TransactionTimeout(timeout),
		kgo.ConsumerGroup(name), kgo.InstanceID(name), kgo.ConsumeTopics(name+"-in"), kgo.SessionTimeout(4*time.Minute),
		kgo.FetchIsolationLevel(kgo.ReadCommitted()), kgo.RecordPartitioner(kgo.ManualPartitioner()),
		kgo.MetadataMinAge(500*time.Millisecond), kgo.WithLogger(kgo.BasicLogger(os.Stderr, kgo.LogLevelInfo, nil)),
	)
	check(err)
	_, _, err = session.Client().ProducerID(ctx)
	check(err)
	fmt.Println("ok")
	for lines := bufio.NewScanner(os.Stdin); lines.Scan(); fmt.Println("ok") {
		command, tag, _ := strings.Cut(lines.Text(), " ")
		if command != "copy" {
			committed, err := session.End(ctx, command == "commit")
			check(err)
			if command == "commit" && !committed {
				fmt.Print("aborted, ")
			}
			continue
		}
		var copies []*kgo.Record
		for len(copies) < 6 {
			session.PollRecords(ctx, 1).EachRecord(func(record *kgo.Record) {
				number, err := strconv.Atoi(string(record.Value))
				check(err)
				value := fmt.Appendf(nil, "%d %s", number, tag)
				copies = append(copies, &kgo.Record{Topic: name + "-out", Partition: int32(number % 3), Value: value})
			})
		}
		check(session.Begin())
		check(session.ProduceSync(ctx, copies...).FirstErr())
	}
}

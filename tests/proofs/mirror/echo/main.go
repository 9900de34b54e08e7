// echo BROKERS TOPIC FOLDER: writes and reads a topic with kafka-go, until FOLDER has the file `stop`.
package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"time"

	"github.com/segmentio/kafka-go"
)

func main() {
	brokers, topic, folder := os.Args[1], os.Args[2], os.Args[3]
	writer := kafka.Writer{Addr: kafka.TCP(brokers), Topic: topic, RequiredAcks: kafka.RequireAll, BatchTimeout: 100 * time.Millisecond}
	reader := kafka.NewReader(kafka.ReaderConfig{Brokers: []string{brokers}, Topic: topic, GroupID: topic, MaxWait: time.Second})

	for number := 1; !exists(folder, "stop"); number++ {
		read(reader)
		if !exists(folder, "enough") {
			value := fmt.Sprintf("%s-%d", filepath.Base(folder), number)
			check(writer.WriteMessages(context.Background(), kafka.Message{Value: []byte(value)}))
			fmt.Println("wrote", value)
		} else {
			fmt.Println("has written all")
		}
	}
	check(reader.Close())
}

func read(reader *kafka.Reader) {
	briefly, cancel := context.WithTimeout(context.Background(), 200*time.Millisecond)
	defer cancel()

	message, err := reader.FetchMessage(briefly)
	if errors.Is(err, context.DeadlineExceeded) {
		return
	}
	check(err)
	fmt.Println("read", string(message.Value))
	check(reader.CommitMessages(context.Background(), message))
}

func exists(folder, name string) bool {
	_, err := os.Stat(filepath.Join(folder, name))
	return err == nil
}

func check(err error) {
	if err != nil {
		panic(err)
	}
}

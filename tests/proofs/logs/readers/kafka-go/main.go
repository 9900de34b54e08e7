// Reads a topic with kafka-go.
package main

import (
	"context"
	"log"

	"github.com/segmentio/kafka-go"

	"readers/task"
)

func main() {
	reader := kafka.NewReader(kafka.ReaderConfig{
		Brokers:        task.Brokers,
		Topic:          task.Topic,
		IsolationLevel: kafka.ReadCommitted,
		ErrorLogger:    log.Default(),
	})

	for {
		record := task.Must(reader.ReadMessage(context.Background()))
		task.Print(record.Offset, record.Key, record.Value)
	}
}

// Reads a topic with sarama.
package main

import (
	"log"

	"github.com/IBM/sarama"

	"readers/task"
)

func main() {
	config := sarama.NewConfig()
	config.Consumer.IsolationLevel = sarama.ReadCommitted
	config.Consumer.Return.Errors = true

	consumer := task.Must(sarama.NewConsumer(task.Brokers, config))
	partition := task.Must(consumer.ConsumePartition(task.Topic, 0, sarama.OffsetOldest))

	for {
		select {
		case record := <-partition.Messages():
			task.Print(record.Offset, record.Key, record.Value)
		case err := <-partition.Errors():
			log.Fatal(err)
		}
	}
}

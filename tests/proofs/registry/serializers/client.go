// Confluent's Go serialisers. test_serializers.py describes the requests on standard input.
package main

import (
	"encoding/json"
	"errors"
	"os"

	sr "github.com/confluentinc/confluent-kafka-go/v2/schemaregistry"
	"github.com/confluentinc/confluent-kafka-go/v2/schemaregistry/rest"
	"github.com/confluentinc/confluent-kafka-go/v2/schemaregistry/serde"
	"github.com/confluentinc/confluent-kafka-go/v2/schemaregistry/serde/avrov2"
	"github.com/confluentinc/confluent-kafka-go/v2/schemaregistry/serde/jsonschema"
	"github.com/confluentinc/confluent-kafka-go/v2/schemaregistry/serde/protobuf"
	"google.golang.org/protobuf/encoding/protojson"
	"google.golang.org/protobuf/reflect/protodesc"
	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/reflect/protoregistry"
	"google.golang.org/protobuf/types/descriptorpb"
	"google.golang.org/protobuf/types/dynamicpb"
	"google.golang.org/protobuf/types/known/timestamppb"
)

type Request struct {
	Type, Topic string
	Schemas     []struct {
		Subject string
		Info    sr.SchemaInfo
	}
	Files []json.RawMessage
	Value json.RawMessage
	Data  []byte
}

type Order struct {
	ID    int `avro:"id" json:"id"`
	Buyer struct {
		Name string `avro:"name" json:"name"`
	} `avro:"buyer" json:"buyer"`
	Counts map[string]int `avro:"counts" json:"counts"`
	Note   *string        `avro:"note" json:"note,omitempty"`
}

func check(err error) {
	if err != nil {
		panic(err)
	}
}

func must[T any](value T, err error) T {
	check(err)
	return value
}

func newMessage(request Request) *dynamicpb.Message {
	files := &protoregistry.Files{}
	check(files.RegisterFile(timestamppb.File_google_protobuf_timestamp_proto))
	for _, text := range request.Files {
		file := &descriptorpb.FileDescriptorProto{}
		check(protojson.Unmarshal(text, file))
		check(files.RegisterFile(must(protodesc.NewFile(file, files))))
	}
	return dynamicpb.NewMessage(must(files.FindDescriptorByName("shop.Order")).(protoreflect.MessageDescriptor))
}

func write(client sr.Client, request Request) ([]byte, error) {
	if request.Type == "PROTOBUF" {
		message := newMessage(request)
		check(protojson.Unmarshal(request.Value, message))
		return must(protobuf.NewSerializer(client, serde.ValueSerde, protobuf.NewSerializerConfig())).Serialize(request.Topic, message)
	}
	for _, schema := range request.Schemas {
		if _, err := client.Register(schema.Subject, schema.Info, false); err != nil {
			return nil, err
		}
	}
	order := &Order{}
	check(json.Unmarshal(request.Value, order))
	if request.Type == "AVRO" {
		config := avrov2.NewSerializerConfig()
		config.AutoRegisterSchemas, config.UseLatestVersion = false, true
		return must(avrov2.NewSerializer(client, serde.ValueSerde, config)).Serialize(request.Topic, order)
	}
	config := jsonschema.NewSerializerConfig()
	config.AutoRegisterSchemas, config.UseLatestVersion, config.EnableValidation = false, true, true
	return must(jsonschema.NewSerializer(client, serde.ValueSerde, config)).Serialize(request.Topic, order)
}

func read(client sr.Client, request Request) (any, error) {
	order := &Order{}
	switch request.Type {
	case "AVRO":
		reader := must(avrov2.NewDeserializer(client, serde.ValueSerde, avrov2.NewDeserializerConfig()))
		return order, reader.DeserializeInto(request.Topic, request.Data, order)
	case "JSON":
		config := jsonschema.NewDeserializerConfig()
		config.EnableValidation = true
		return order, must(jsonschema.NewDeserializer(client, serde.ValueSerde, config)).DeserializeInto(request.Topic, request.Data, order)
	}
	reader := must(protobuf.NewDeserializer(client, serde.ValueSerde, protobuf.NewDeserializerConfig()))
	check(reader.ProtoRegistry.RegisterMessage(newMessage(request).Type()))
	message, err := reader.Deserialize(request.Topic, request.Data)
	if err != nil {
		return nil, err
	}
	return json.RawMessage(must(protojson.Marshal(message.(*dynamicpb.Message)))), nil
}

func main() {
	var requests []Request
	check(json.NewDecoder(os.Stdin).Decode(&requests))
	for _, request := range requests {
		// Each request has its own client, so that no answer comes from a cache.
		client := must(sr.NewClient(sr.NewConfig(os.Args[1])))
		answer := map[string]any{}
		var err error
		if request.Data == nil {
			answer["data"], err = write(client, request)
		} else {
			answer["value"], err = read(client, request)
		}
		if err != nil {
			refusal := &rest.Error{}
			errors.As(err, &refusal)
			answer = map[string]any{"code": refusal.Code, "error": err.Error()}
		}
		check(json.NewEncoder(os.Stdout).Encode(answer))
	}
}

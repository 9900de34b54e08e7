import io.confluent.ksql.api.client.*;
import java.util.*;

/** Calls every method of ksqlDB's Java client once, and prints one line for each. Its arguments: a port and a text file. */
public class JavaClient {
    interface Call {
        Object run() throws Exception;
    }

    static void show(String name, Call call) {
        Object result;
        try {
            result = call.run();
        } catch (Exception error) {
            result = "ERROR " + error.getMessage();
        }
        System.out.println(name + ": " + String.valueOf(result).replace('\n', ' '));
    }

    public static void main(String[] arguments) throws Exception {
        Client client = Client.create(ClientOptions.create().setHost("127.0.0.1").setPort(Integer.parseInt(arguments[0])));
        Map<String, Object> earliest = Map.of("auto.offset.reset", "earliest");
        show("info", () -> client.serverInfo().get().getKsqlServiceId());
        client.define("topic", "pets");
        show("create", () -> client.executeStatement("CREATE STREAM pets (name STRING KEY, legs INT, tags ARRAY<STRING>) "
            + "WITH (kafka_topic='${topic}', value_format='AVRO', partitions=1);").get().queryId());
        show("query", () -> client.executeStatement(
            "CREATE TABLE legs AS SELECT name, SUM(legs) AS n FROM pets GROUP BY name;", earliest).get().queryId());
        show("insert", () -> client.insertInto("PETS",
            new KsqlObject().put("NAME", "cat").put("LEGS", 4).put("TAGS", new KsqlArray().add("a"))).get());
        show("batch", () -> client.executeQuery("SELECT * FROM pets EMIT CHANGES LIMIT 1;", earliest).get().get(0).values());
        StreamedQueryResult pushed = client.streamQuery("SELECT * FROM legs EMIT CHANGES;", earliest).get();
        show("push", () -> pushed.columnTypes() + " " + pushed.poll().values());
        show("pull", () -> client.executeQuery("SELECT n FROM legs WHERE name = 'cat';").get().get(0).getLong("N"));
        show("queries", () -> client.listQueries().get().stream().map(it -> it.getQueryType().name()).sorted().toList());
        show("terminate", () -> client.terminatePushQuery(pushed.queryID()).get() + " " + pushed.poll());
        show("streamed inserts", () -> streamInserts(client));
        show("streams", () -> client.listStreams().get().stream().map(it -> it.getName() + " " + it.getValueFormat()).toList());
        show("tables", () -> client.listTables().get().stream().map(it -> it.getName() + " " + it.isWindowed()).toList());
        show("topics", () -> client.listTopics().get().stream().map(TopicInfo::getName).filter("pets"::equals).toList());
        show("describe", () -> client.describeSource("legs").get().fields().stream().map(it -> it.name() + " " + it.isKey()).toList());
        show("assert", () -> client.assertTopic("pets", true).get() + " " + client.assertSchema("pets-value", true).get());
        show("connector", () -> client.createConnector("F", true,
            Map.of("connector.class", "FileStreamSource", "file", arguments[1], "topic", "lines")).get());
        show("connectors", () -> client.listConnectors().get().stream().map(ConnectorInfo::name).toList());
        show("describe connector", () -> client.describeConnector("F").get().type());
        show("drop connector", () -> client.dropConnector("F").get());
        show("error", () -> client.executeQuery("SELECT wings FROM pets EMIT CHANGES;").get());
        client.close();
        System.exit(0);
    }

    /** Sends each row only after the acknowledgement of the one before. */
    static Object streamInserts(Client client) throws Exception {
        InsertsPublisher rows = new InsertsPublisher();
        var acks = new java.util.concurrent.LinkedBlockingQueue<Object>();
        client.streamInserts("PETS", rows).get().subscribe(new org.reactivestreams.Subscriber<InsertAck>() {
            public void onSubscribe(org.reactivestreams.Subscription subscription) { subscription.request(10); }
            public void onNext(InsertAck ack) { acks.add(ack.seqNum()); }
            public void onError(Throwable error) { acks.add(error); }
            public void onComplete() { acks.add("end"); }
        });
        List<Object> seen = new ArrayList<>();
        for (String name : List.of("dog", "hen")) {
            rows.accept(new KsqlObject().put("NAME", name));
            seen.add(acks.take());
        }
        rows.complete();
        seen.add(acks.take());
        return seen;
    }
}

<!-- The jars of a Kafka that still has ZooKeeper. Read by age.py through mvn; builds nothing. -->
<project>
  <modelVersion>4.0.0</modelVersion>
  <groupId>peer</groupId>
  <artifactId>kafka-with-zookeeper</artifactId>
  <version>1</version>
  <packaging>pom</packaging>
  <dependencies>
    <dependency><groupId>org.apache.kafka</groupId><artifactId>kafka_2.13</artifactId><version>${kafka.version}</version></dependency>
    <dependency><groupId>org.slf4j</groupId><artifactId>slf4j-reload4j</artifactId><version>1.7.36</version></dependency>
  </dependencies>
</project>

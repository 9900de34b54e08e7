<!-- Debezium's connectors as a plugin of Kafka Connect. Read by ../support.py through mvn; builds nothing. -->
<project>
  <modelVersion>4.0.0</modelVersion>
  <groupId>peer</groupId>
  <artifactId>debezium-peer</artifactId>
  <version>1</version>
  <packaging>pom</packaging>
  <dependencies>
    <dependency><groupId>io.debezium</groupId><artifactId>debezium-connector-postgres</artifactId><version>3.7.1.Final</version></dependency>
  </dependencies>
</project>

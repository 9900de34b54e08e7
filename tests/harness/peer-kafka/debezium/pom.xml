<!-- Debezium's connectors as a plugin of Kafka Connect. Read by ./fetch through mvn; builds nothing. -->
<project>
  <modelVersion>4.0.0</modelVersion>
  <groupId>peer</groupId>
  <artifactId>debezium-peer</artifactId>
  <version>1</version>
  <packaging>pom</packaging>
  <properties>
    <debezium.version>3.7.1.Final</debezium.version>
  </properties>
  <dependencies>
    <dependency><groupId>io.debezium</groupId><artifactId>debezium-connector-postgres</artifactId><version>${debezium.version}</version></dependency>
    <dependency><groupId>io.debezium</groupId><artifactId>debezium-connector-mysql</artifactId><version>${debezium.version}</version></dependency>
  </dependencies>
</project>

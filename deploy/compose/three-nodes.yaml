# Three nodes that keep three replicas of each record:
#   docker compose --file deploy/compose/three-nodes.yaml up
# Programs on this machine connect to localhost:9092, other containers to milena-1:19092.
name: milena-cluster

x-node: &node
  image: milena:0.1.0
  pull_policy: never
  init: true
  read_only: true
  tmpfs: [/tmp]
  healthcheck:
    test: [CMD, wget, -q, -O, /dev/null, "http://127.0.0.1:9404/readyz"]
    interval: 2s
    start_period: 1m
  stop_grace_period: 1m

x-settings: &settings
  KAFKA_PROCESS_ROLES: broker,controller
  KAFKA_CONTROLLER_QUORUM_VOTERS: 1@milena-1:19093,2@milena-2:19093,3@milena-3:19093
  KAFKA_CONTROLLER_LISTENER_NAMES: CONTROLLER
  KAFKA_LISTENERS: CONTAINERS://:19092,CONTROLLER://:19093,HOST://:9092
  KAFKA_LISTENER_SECURITY_PROTOCOL_MAP: CONTAINERS:PLAINTEXT,CONTROLLER:PLAINTEXT,HOST:PLAINTEXT
  KAFKA_INTER_BROKER_LISTENER_NAME: CONTAINERS
  KAFKA_DEFAULT_REPLICATION_FACTOR: 3
  KAFKA_MIN_INSYNC_REPLICAS: 2
  KAFKA_HTTP_LISTENERS: metrics://0.0.0.0:9404

# Nothing here asks for a login, so only this machine may reach the ports.
services:
  milena-1:
    <<: *node
    ports: ["127.0.0.1:9092:9092"]
    volumes: ["data-1:/var/lib/kafka"]
    environment:
      <<: *settings
      KAFKA_NODE_ID: 1
      KAFKA_ADVERTISED_LISTENERS: CONTAINERS://milena-1:19092,HOST://localhost:9092

  milena-2:
    <<: *node
    ports: ["127.0.0.1:9093:9092"]
    volumes: ["data-2:/var/lib/kafka"]
    environment:
      <<: *settings
      KAFKA_NODE_ID: 2
      KAFKA_ADVERTISED_LISTENERS: CONTAINERS://milena-2:19092,HOST://localhost:9093

  milena-3:
    <<: *node
    ports: ["127.0.0.1:9094:9092"]
    volumes: ["data-3:/var/lib/kafka"]
    environment:
      <<: *settings
      KAFKA_NODE_ID: 3
      KAFKA_ADVERTISED_LISTENERS: CONTAINERS://milena-3:19092,HOST://localhost:9094

volumes:
  data-1:
  data-2:
  data-3:

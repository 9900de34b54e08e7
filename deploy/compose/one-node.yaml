# One node with Schema Registry, Connect and SQL:
#   docker compose --file deploy/compose/one-node.yaml up
# Programs on this machine connect to localhost:9092, other containers to milena:19092.
name: milena

services:
  milena:
    image: milena:0.1.0
    pull_policy: never
    init: true
    read_only: true
    tmpfs: [/tmp]
    volumes: ["data:/var/lib/kafka"]
    # Nothing here asks for a login, so only this machine may reach the ports.
    ports:
      - "127.0.0.1:9092:9092"
      - "127.0.0.1:8081:8081"
      - "127.0.0.1:8083:8083"
      - "127.0.0.1:8088:8088"
    environment:
      KAFKA_LISTENERS: CONTAINERS://:19092,HOST://:9092
      KAFKA_ADVERTISED_LISTENERS: CONTAINERS://milena:19092,HOST://localhost:9092
      KAFKA_LISTENER_SECURITY_PROTOCOL_MAP: CONTAINERS:PLAINTEXT,HOST:PLAINTEXT
      KAFKA_INTER_BROKER_LISTENER_NAME: CONTAINERS
      KAFKA_HTTP_LISTENERS: metrics://0.0.0.0:9404,registry://0.0.0.0:8081,connect://0.0.0.0:8083,sql://0.0.0.0:8088
      # Without this list, a web site could reach the services by pointing its name at 127.0.0.1.
      KAFKA_MILENA_HTTP_ALLOWED_HOSTS: milena
    healthcheck:
      test: [CMD, wget, -q, -O, /dev/null, "http://127.0.0.1:9404/readyz"]
      interval: 2s
      start_period: 1m
    stop_grace_period: 1m

volumes:
  data:

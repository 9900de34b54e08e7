# A release of the chart from when its controllers were a fixed list, as Helm rendered it.
---
# Source: milena/templates/configmap.yaml
apiVersion: v1
kind: ConfigMap
metadata:
  name: milena
  labels:
    app.kubernetes.io/name: milena
    app.kubernetes.io/instance: "milena"
data:
  server.properties: |
    log.dirs=/var/lib/kafka/data
    controller.quorum.voters=0@milena-0.milena-nodes.default.svc.cluster.local:9093,1@milena-1.milena-nodes.default.svc.cluster.local:9093,2@milena-2.milena-nodes.default.svc.cluster.local:9093
    controller.listener.names=CONTROLLER
    inter.broker.listener.name=CLIENTS
    listener.security.protocol.map=CLIENTS:PLAINTEXT,CONTROLLER:PLAINTEXT
    http.listeners=metrics://0.0.0.0:9404
    default.replication.factor=3
    min.insync.replicas=2
    offsets.topic.replication.factor=3
    transaction.state.log.replication.factor=3
    transaction.state.log.min.isr=2

  start: |
    # Starts the node whose id is the number of this pod. A variable in `env` overrides one here.
    set -eu
    export KAFKA_NODE_ID=${POD_NAME##*-}

    roles=broker
    listeners=CLIENTS://:9092
    if (( KAFKA_NODE_ID < 3 )); then
      roles+=,controller
      listeners+=,CONTROLLER://:9093
    fi

    export KAFKA_PROCESS_ROLES=$roles
    export KAFKA_LISTENERS=${KAFKA_LISTENERS:-$listeners}
    export KAFKA_ADVERTISED_LISTENERS=${KAFKA_ADVERTISED_LISTENERS:-CLIENTS://$POD_NAME.milena-nodes.default.svc.cluster.local:9092}
    exec milena serve --config /etc/milena/server.properties

  wait-for-others: |
    # Delays the stop of this node while the cluster needs it and waiting can change that.
    ask() {
      exec 3<>/dev/tcp/127.0.0.1/9404 &&
        printf 'GET /safe-to-stop HTTP/1.1\r\nHost: localhost\r\nConnection: close\r\n\r\n' >&3 &&
        cat <&3
    }

    while (( SECONDS < 300 )) && [[ $(ask) == *"until other nodes have caught up"* ]]; do
      sleep 1
    done
---
# Source: milena/templates/statefulset.yaml
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: milena
  labels:
    app.kubernetes.io/name: milena
    app.kubernetes.io/instance: "milena"
spec:
  serviceName: milena-nodes
  replicas: 3
  # No node is ready before a majority of the controllers runs.
  podManagementPolicy: Parallel
  selector:
    matchLabels:
      app.kubernetes.io/name: milena
      app.kubernetes.io/instance: "milena"
  template:
    metadata:
      labels:
        app.kubernetes.io/name: milena
        app.kubernetes.io/instance: "milena"
      annotations:
        # A change of the settings restarts the nodes, one at a time.
        checksum/settings: 15c3e0ad54a359f1a982a52aaf95334e07ac27e8cc71b8619a5597db48db1ebe
    spec:
      automountServiceAccountToken: false
      # A Service named kafka would set variables that look like settings.
      enableServiceLinks: false
      terminationGracePeriodSeconds: 420
      securityContext:
        runAsNonRoot: true
        runAsUser: 1000
        runAsGroup: 1000
        fsGroup: 1000
        fsGroupChangePolicy: OnRootMismatch
        seccompProfile:
          type: RuntimeDefault
      affinity:
        podAntiAffinity:
          preferredDuringSchedulingIgnoredDuringExecution:
            - weight: 100
              podAffinityTerm:
                topologyKey: kubernetes.io/hostname
                labelSelector:
                  matchLabels:
                    app.kubernetes.io/name: milena
                    app.kubernetes.io/instance: "milena"
      containers:
        - name: milena
          image: "milena:0.1.0"
          imagePullPolicy: IfNotPresent
          command: [bash, /etc/milena/start]
          env:
            - name: POD_NAME
              valueFrom:
                fieldRef:
                  fieldPath: metadata.name
            - name: CLUSTER_ID
              value: "428aa6f2e21dcb012bfccA"
          ports:
            - { name: kafka, containerPort: 9092 }
            - { name: controller, containerPort: 9093 }
            - { name: metrics, containerPort: 9404 }
          livenessProbe:
            httpGet: { path: /livez, port: metrics }
            timeoutSeconds: 5
            failureThreshold: 6
          readinessProbe:
            httpGet: { path: /readyz, port: metrics }
            periodSeconds: 2
            timeoutSeconds: 2
          lifecycle:
            preStop:
              exec:
                command: [bash, /etc/milena/wait-for-others]
          resources:
            requests:
              cpu: 100m
              memory: 256Mi
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities:
              drop: [ALL]
          volumeMounts:
            - { name: data, mountPath: /var/lib/kafka }
            - { name: settings, mountPath: /etc/milena, readOnly: true }
            - { name: tmp, mountPath: /tmp }
      volumes:
        - { name: settings, configMap: { name: milena } }
        - { name: tmp, emptyDir: {} }
  volumeClaimTemplates:
    - metadata:
        name: data
      spec:
        accessModes: [ReadWriteOnce]
        resources:
          requests:
            storage: 10Gi


image:
  # Push the image to a registry of yours, and name it here.
  repository: milena
  # The default is the chart's appVersion.
  tag: ""
  pullPolicy: IfNotPresent
  pullSecrets: []

# The number of brokers. An upgrade that lowers it first moves the partitions of those that go.
nodes: 3
# The first so many nodes are controllers, too. The default is 3, or 1 with fewer nodes.
controllers: null
# Whether pod 0 may found a quorum if its volume is empty and no other controller knows one. The
# default is true for `helm install`, and false for `helm upgrade`.
newCluster: null
# The default follows from the name and the namespace of the release.
clusterId: ""
clusterDomain: cluster.local

# Any of console, registry, connect and sql. Each node runs those that are named, behind the Service.
companions: []

# The label of a pod that is its broker.rack, such as topology.kubernetes.io/zone. Kubernetes copies
# the zone and the region from the machine since version 1.35.
rackLabel: ""

tls:
  # A Secret with tls.key, tls.crt and ca.crt, as cert-manager writes it. It is mounted at /etc/tls.
  secretName: ""
  # Leaves the listeners inside Kubernetes without TLS.
  externalOnly: false
  # Listeners with TLS admit only clients with a certificate from ca.crt.
  requireClientCertificate: false

external:
  # LoadBalancer or NodePort: a Service for each node, for clients outside Kubernetes.
  type: ""
  # The name at which they reach a node; {id} stands for its number. With NodePort, the default is
  # the address of the pod's machine.
  host: ""
  # With NodePort, the port of node 0. The other nodes have the ports after it.
  firstNodePort: 30094
  # Of each Service; {id} works here, too.
  annotations: {}
  # Admits clients without a certificate or a login.
  allowAnonymous: false

# Further keys of server.properties, which override those of the chart. Quote large numbers.
settings: {}
# Client properties with which the `milena` command logs in, in the pods and before an upgrade.
clientSettings: {}
# Further variables, volumes and mounts of the container, such as for passwords and key stores.
env: []
volumes: []
volumeMounts: []

storage:
  size: 10Gi
  # Empty: the cluster's default class.
  className: ""

# How long a node that is told to stop waits for the others to catch up. Kubernetes restarts the
# next node as soon as one is ready, which is before that one has copied what it missed.
catchUpSeconds: 300

# A memory limit lowers the node's default budgets.
resources:
  requests:
    cpu: 100m
    memory: 256Mi
podAnnotations: {}
nodeSelector: {}
tolerations: []
# The default prefers another machine for each node.
affinity: {}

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
# Gives the controllers pods of their own, 3 by default, with the ids from 1000. Choose it at the install.
separateControllers:
  enabled: false
  # The default requests 100m and 128Mi.
  resources: {}
  storage:
    size: 2Gi
    # The default is that of the brokers.
    className: ""
# Whether pod 0 may found a quorum if its volume is empty and no other controller knows one. By
# default it may until the cluster has run.
newCluster: null
# The default follows from the name and the namespace of the release.
clusterId: ""
clusterDomain: cluster.local

# Any of console, registry, connect, sql and rest. Each node runs those that are named, behind the Service.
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

logins:
  # A Secret with the key `password`, with which the nodes log in. It puts logins on every listener.
  # A new password takes effect with the next upgrade.
  secretName: ""
  # A running release goes through offer, use and require, with one upgrade for each.
  stage: require
  # Accepts `settings` that demand a login only of clients outside Kubernetes.
  allowAnonymousInside: false
# Denies users all that no ACL allows. Once it is true, only false turns it off.
authorizer: null

# Such as { name: orders, partitions: 6, replicationFactor: 3, settings: { retention.ms: "86400000" } }.
topics: []
# Users for SCRAM, such as { name: ann, secretName: ann-login, key: password }.
users: []
# Such as { principal: ann, consumer: true, topic: orders, group: billing }. The other keys are
# producer, operations, transactionalId, cluster, prefixed, host and deny, as in `milena acl`.
acls: []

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
# Client properties with which the `milena` command logs in, in the pods and in the Jobs. With
# `logins`, it needs none.
clientSettings: {}
# Further variables, volumes and mounts of the container, such as for passwords and key stores.
env: []
volumes: []
volumeMounts: []

storage:
  # It can grow if the class allows that.
  size: 10Gi
  # Empty: the cluster's default class.
  className: ""

# How long a node that is told to stop waits for the others to catch up. Kubernetes restarts the
# next node as soon as one is ready, which is before that one has copied what it missed.
catchUpSeconds: 300
# How long a new pod must stay ready before an upgrade or a rolling restart stops the next one. Too
# little memory, for example, ends a node only when its clients return.
probationSeconds: 20

# A memory limit lowers the node's default budgets.
resources:
  requests:
    cpu: 100m
    memory: 256Mi
# Of all objects and pods.
labels: {}
podLabels: {}
podAnnotations: {}
# Each key replaces the chart's, and "" removes it. The defaults meet the standard `restricted`, with
# the user and group 1000; OpenShift chooses these itself.
podSecurityContext: {}
containerSecurityContext: {}
nodeSelector: {}
tolerations: []
# The default prefers another machine for each node.
affinity: {}

# That of the nodes, as for a role in a cloud. They get no access to Kubernetes.
serviceAccount:
  create: true
  name: ""
  annotations: {}

jobs:
  # An account with the rules of templates/accounts.yaml. Empty: the chart creates accounts and Roles.
  serviceAccountName: ""
  # They override podAnnotations.
  podAnnotations: {}

networkPolicy:
  enabled: false
  # Who reaches the ports for clients and of the companions, as in `from` of a NetworkPolicy. The
  # default is the pods of the namespace.
  clients: []
  # Who reaches the metrics. The default is all pods.
  monitoring: []

# For the Prometheus Operator.
serviceMonitor:
  enabled: false
  labels: {}
  # Further keys of the endpoint, such as interval, basicAuth, scheme and tlsConfig.
  endpoint: {}

# Stops all nodes, and recovers a lost quorum. Read the manual first.
recovery:
  enabled: false
  # The ids of the nodes that take no part, since their volumes are gone.
  lost: []
  # Empty: only show the plan. Its id applies it.
  plan: ""
  # As the options of `milena cluster recover`.
  metadataOf: null
  holdRetention: false

# SPDX-License-Identifier: Apache-2.0

# The number of nodes. More than one form a cluster.
nodes: 1
# Makes each node a replicated pair: two pods, and a Lease that decides which of them is active.
replicated: false
# Seconds after which the Lease of a silent active broker expires, so that its replica can take over.
leaseSeconds: 15
# Confirms an upgrade that lowers `nodes`, or an installation that leaves claims unused. The messages on those stay undelivered.
allowScaleDown: false
# Gives each pair its own StatefulSet, which keeps its brokers on two workers. It names the claims, so it cannot change later.
# Null means true, except for existing pairs that share a StatefulSet, and in `helm template`, which cannot see them.
statefulSetPerPair: null
# Closes the STOMP and MQTT ports of a passive broker, so that clients try their next address. Otherwise it redirects them.
# Null means true for a new release, no change for an existing one, and false in `helm template`, which cannot tell them apart.
closePassivePorts: null
# With `OnDelete`, a pod gets new values only when it is deleted or evicted.
updateStrategy: RollingUpdate
# Runs a pod that refuses a harmful rollback or upgrade. Null means true, except in `helm template`. Set it to true for Argo CD.
checkHooks: null
checkResources:
  requests: {cpu: 50m, memory: 64Mi}
  limits: {cpu: 500m, memory: 256Mi}

image:
  repository: hind
  # The default is the chart's appVersion.
  tag: ""
  pullPolicy: IfNotPresent
imagePullSecrets: []

auth:
  # Users and their roles. The role `amq` has all permissions and may use the console. `admin: null` removes that user.
  users:
    admin: [amq]
  # A Secret with the key `password-USER` for each user, and `cluster-password` if there is more than one pod.
  # Without it the chart generates the passwords once. Set it if you deploy the output of `helm template`.
  existingSecret: ""

tls:
  # A kubernetes.io/tls Secret. With it, all acceptors and the connections between brokers use TLS.
  secretName: ""
  # The key in that Secret of the certificates by which brokers verify each other.
  caKey: ca.crt

# The acceptors' ports. `core` serves every protocol; null removes one of the others.
ports:
  core: 61616
  amqp: 5672
  mqtt: 1883
  stomp: 61613

broker:
  # Address -> `anycast` and `multicast` -> names of queues.
  addresses:
    DLQ: {anycast: [DLQ]}
    ExpiryQueue: {anycast: [ExpiryQueue]}
  # Match -> element of <address-setting> -> value.
  addressSettings:
    "#":
      dead-letter-address: DLQ
      expiry-address: ExpiryQueue
      auto-delete-queues: false
      auto-delete-addresses: false
      redistribution-delay: 1000
  # Match -> role -> permissions. Only the most specific match applies to an address.
  securitySettings:
    "#":
      amq: [createAddress, deleteAddress, createDurableQueue, deleteDurableQueue, createNonDurableQueue, deleteNonDurableQueue,
            send, consume, browse, manage]
  # The cluster's message-load-balancing.
  loadBalancing: ON_DEMAND
  # Further elements of <core>, such as <diverts>.
  xml: ""
  # The text of broker.properties, which overrides broker.xml. A line that begins with `broker-N.` applies only to node N, counted from 0.
  properties: ""
  # File name -> text. These go into the instance's etc folder, and replace the chart's files of the same name.
  files: {}

persistence:
  size: 8Gi
  # Null selects the default class.
  storageClass: null
  # The name of a deleted resource of the ArkMQ operator. The pods get the names of its pods, and use its claims. It cannot change later.
  arkmqResource: ""

backup:
  # A cron schedule, such as "0 3 * * *". With it, a CronJob writes and verifies an archive of each node.
  schedule: ""
  # The PersistentVolumeClaim for the archives. The chart neither creates nor deletes it.
  existingClaim: ""
  # The number of archives that are kept of each node.
  keep: 7
  # An administrator among auth.users.
  user: admin
  # The default is that of the brokers, because the verification loads the journal.
  resources: {}

service:
  type: ClusterIP
  annotations: {}

serviceAccount:
  annotations: {}
  # Lets the brokers review the tokens of clients, for KubernetesLoginModule. It creates a ClusterRoleBinding.
  reviewTokens: false

serviceMonitor:
  enabled: false
  interval: 30s
  labels: {}

# Lets evictions take one pod at a time, if there is more than one.
disruptionBudget: true
# `preferred` or `required` keeps all pods on different values of the topology key; `none` does not.
# `pairs` is `preferred`, and also requires two workers for each pair.
# `auto` is `pairs`, except for a pair that already shares a worker or a StatefulSet.
antiAffinity: auto
antiAffinityTopologyKey: kubernetes.io/hostname

# Half of the memory limit is the default global-max-size.
resources:
  requests: {cpu: 100m, memory: 512Mi}
  limits: {memory: 512Mi}

podSecurityContext:
  runAsNonRoot: true
  runAsUser: 1001
  runAsGroup: 1001
  fsGroup: 1001
  fsGroupChangePolicy: OnRootMismatch
  seccompProfile: {type: RuntimeDefault}
securityContext:
  allowPrivilegeEscalation: false
  readOnlyRootFilesystem: true
  capabilities: {drop: [ALL]}

startupProbe: {periodSeconds: 2, timeoutSeconds: 5, failureThreshold: 150}
livenessProbe: {periodSeconds: 10, timeoutSeconds: 5, failureThreshold: 3}
readinessProbe: {periodSeconds: 2, timeoutSeconds: 2, failureThreshold: 2}
terminationGracePeriodSeconds: 60

fullnameOverride: ""
clusterDomain: cluster.local
podAnnotations: {}
podLabels: {}
priorityClassName: ""
nodeSelector: {}
tolerations: []
# A podAntiAffinity here replaces that of `antiAffinity`.
affinity: {}
topologySpreadConstraints: []
extraEnv: []
extraVolumes: []
extraVolumeMounts: []

# Values of the Holdfast chart. See docs/kubernetes.md.

global:
  # Replaces the registry in image.repository.
  imageRegistry: ""
  imagePullSecrets: []

image:
  # Required. No image is published: build the repository's Dockerfile and push it to your registry.
  repository: ""
  # Empty: the chart's appVersion.
  tag: ""
  pullPolicy: IfNotPresent
imagePullSecrets: []

# Name of the endpoint's Service, and prefix of all other names. Empty: RELEASE-holdfast, or the release's name if it
# contains "holdfast". If a parent chart has this chart under several aliases, each needs its own name.
fullnameOverride: ""
clusterDomain: cluster.local
# Labels for all objects.
commonLabels: {}
# Further objects of the release. They may contain templates.
extraObjects: []

serviceAccount:
  create: false
  # The account of the pods. Empty: the namespace's default or, with create, the name of the endpoint's Service.
  name: ""
  annotations: {}
  # Holdfast needs no token; an extra container may.
  automountServiceAccountToken: false

upgrade:
  # Let a Job check the new image and configuration before an upgrade changes anything.
  check: true
  # Where the chart cannot look up the pods, as under Argo CD, that Job also fails while a node or sentinel is down,
  # even if the upgrade changes no pod. Turn this off if the chart is deployed together with your application.
  checkPods: true

auth:
  # Password of the endpoint, nodes and sentinels. Empty: generate one at installation, and keep it in upgrades.
  # Tools that run "helm template", such as Argo CD, cannot keep it: set this or existingSecret.
  password: ""
  # A second password to accept while you change the password.
  alternatePassword: ""
  # A Secret to use instead. Its key holds one password per line: all are accepted, and the first is sent.
  existingSecret: ""
  existingSecretKey: password
  # ACL users of the endpoint; the sentinels do not know them. The key of the password defaults to the user's name.
  # All of its value is the password, including a final newline.
  #   app: {rules: "~app:* +@read +@write +@connection", existingSecret: users, existingSecretKey: app}
  users: {}

# With one of the two Secrets, all ports except the admin port use TLS.
tls:
  # A Secret whose key ca.pem is a file of "holdfast ca create". The pods issue their own certificates from it.
  groupCASecret: ""
  # The step between no TLS and groupCASecret: pods accept both, and service.port is plain.
  optional: false
  # With groupCASecret, further names for the endpoint's certificate, such as a load balancer's.
  extraNames: []
  # A Secret with your own tls.crt, tls.key and ca.crt. Set it at installation.
  existingSecret: ""
  # Whether clients of the endpoint must present a certificate.
  authClients: false

# The endpoint. It also takes nodePort, clusterIP, externalIPs, loadBalancerIP, loadBalancerClass, ipFamilyPolicy,
# ipFamilies, loadBalancerSourceRanges, sessionAffinity, trafficDistribution, and the two traffic policies of a Service.
service:
  type: ClusterIP
  port: 6379
  # With tls.groupCASecret, a second port that uses TLS even while tls.optional is set.
  tlsPort: 6381
  labels: {}
  annotations: {}

node:
  replicas: 3
  # Directives of node.toml, such as "maxmemory-policy: allkeys-lru".
  config: {}
  # maxmemory as a percentage of the memory limit, unless config sets it. The rest is for buffers and full resyncs.
  maxmemoryPercent: 60
  resources:
    requests: {cpu: 250m, memory: 1Gi}
    limits: {memory: 1Gi}
  persistence:
    # If false, the data is lost when all node pods are deleted at once.
    enabled: true
    size: 8Gi
    # Empty: the cluster's default. "-": none.
    storageClass: ""
    # The claims also take accessModes, selector, labels, annotations, and retentionPolicy: {whenDeleted, whenScaled}.
  # With OnDelete, an upgrade replaces only the pods that you delete.
  updateStrategy: RollingUpdate
  # A deleted pod waits up to half of this for the others to be ready. The rest must cover the switchover and the final snapshot.
  terminationGracePeriodSeconds: 600
  podLabels: {}
  podAnnotations: {}
  priorityClassName: ""
  nodeSelector: {}
  tolerations: []
  affinity: {}
  extraEnv: []
  extraVolumes: []
  extraVolumeMounts: []
  # The sentinels and the proxies take these five too.
  extraContainers: []
  extraInitContainers: []
  # Periods and thresholds of the probes, such as "periodSeconds: 5". There is no startup probe unless you set one.
  readinessProbe: {}
  livenessProbe: {}
  startupProbe: {}

sentinel:
  # 3, 5 or 7. It cannot change after installation.
  replicas: 3
  # Top-level directives of sentinel.toml.
  config:
    # The sentinels forget a node that was scaled away after this time. If it returns, it joins again.
    forget-nodes-after: 5m
  # Directives of its [raft] table.
  raft: {}
  # Directives of its [[monitor]] table, such as "write-acks: 2". They apply at installation; later, use SENTINEL SET.
  # The default of write-acks is 1; it is 2 with five nodes and five sentinels, and 3 with seven of each.
  monitor: {}
  resources:
    requests: {cpu: 100m, memory: 64Mi}
    limits: {memory: 256Mi}
  persistence:
    enabled: true
    size: 1Gi
    storageClass: ""
  updateStrategy: RollingUpdate
  terminationGracePeriodSeconds: 600
  podLabels: {}
  podAnnotations: {}
  priorityClassName: ""
  nodeSelector: {}
  tolerations: []
  affinity: {}
  extraEnv: []
  extraVolumes: []
  extraVolumeMounts: []

proxy:
  replicas: 2
  # Sets load-balanced: a proxy that was frozen or is cut off disconnects its clients, so that they move to another.
  # Unset means true, except with one proxy, service.internalTrafficPolicy Local, or load-balanced in config.
  # loadBalanced: true
  # Directives of proxy.toml.
  config:
    # A stopping proxy serves for this long, while Kubernetes removes it from the Service.
    shutdown-delay: 5s
  resources:
    requests: {cpu: 250m, memory: 128Mi}
    limits: {memory: 512Mi}
  # It must cover shutdown-delay and drain-timeout.
  terminationGracePeriodSeconds: 30
  podLabels: {}
  podAnnotations: {}
  priorityClassName: ""
  nodeSelector: {}
  tolerations: []
  affinity: {}
  extraEnv: []
  extraVolumes: []
  extraVolumeMounts: []

# A further proxy on every worker, behind the Service NAME-local, which leads each client to the one on its own worker.
# These proxies have the values under "proxy", except for those below. They are never load-balanced.
# They need an image of 0.5.0 or later.
localProxy:
  enabled: false
  # An update disconnects a proxy's clients. With OnDelete, it replaces only the pods that you delete.
  updateStrategy: RollingUpdate
  # These must include every worker that runs a client: on the others, the Service does not answer.
  nodeSelector: {}
  tolerations: []
  affinity: {}
  # Empty: as under "proxy".
  resources: {}
  priorityClassName: ""

# Each component's pods are spread evenly over these topology keys: strictly (DoNotSchedule), or where possible
# (ScheduleAnyway).
topologySpread:
  kubernetes.io/hostname: DoNotSchedule
  topology.kubernetes.io/zone: ScheduleAnyway
# Never put two nodes, or two sentinels, on one worker, as spreading does during a drain. A pod stays pending while no
# worker is free. Set it to false only to try the chart on fewer workers than nodes or sentinels.
onePerWorker: true

podDisruptionBudget:
  # Allow the eviction of only one pod of each component at a time.
  enabled: true

podSecurityContext:
  runAsNonRoot: true
  # The group that may write the volumes and read the Secrets. Set it to null on OpenShift, which assigns one.
  fsGroup: 10001
  fsGroupChangePolicy: OnRootMismatch
  seccompProfile: {type: RuntimeDefault}
securityContext:
  allowPrivilegeEscalation: false
  readOnlyRootFilesystem: true
  capabilities: {drop: [ALL]}

# The service mesh that the pods are in: "linkerd" or "istio-ambient". The network policy then admits its tunnel, and
# Linkerd is told that the ports do not speak HTTP. It does not add the pods to the mesh.
mesh: ""

networkPolicy:
  # Admit only this release's pods to the data, control, sentinel and raft ports. Outgoing connections, such as
  # those to backup.url, are not restricted.
  enabled: true
  # Who may connect to the endpoint, as the "from" list of an ingress rule. Empty: everyone.
  clients: []
  # Who may read the metrics and the status page, which have no password. Empty: none.
  monitoring: []
  # Pods with a proxy that joins with a token. They may connect to the data and sentinel ports. Empty: none.
  sidecars: []
  # The other site's nodes and tools, or the Redis that follows this group. They may connect to the data port. Empty: none.
  otherSite: []

# How the nodes connect to the source of "holdfast follow", or to their standby. Images before 0.3.0 refuse these.
source:
  # source-user, source-tls ("auto", "yes" or "no") and source-psync-command. Empty: their defaults.
  user: ""
  tls: ""
  psyncCommand: ""
  # A Secret with the other side's passwords, one per line.
  existingSecret: ""
  existingSecretKey: password
  # A Secret with a server's CA certificates, or with the other group's ca.pem.
  caSecret: ""
  caSecretKey: ca.crt

# Objects for the Prometheus Operator.
metrics:
  podMonitor: false
  # The alerting rules, restricted to this release. They need podMonitor.
  rules: false
  interval: 10s
  # Labels by which your Prometheus selects these objects.
  labels: {}

backup:
  # Where the master keeps a continuous backup: s3://bucket/prefix?endpoint=https://s3.example.com, or file:///directory
  # on a ReadWriteMany volume in node.extraVolumeMounts. Empty: nowhere. Images of 0.1.0 refuse it.
  url: ""
  # A Secret with AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY. All its keys become environment variables.
  existingSecret: ""
  # Use the role of the pod or of its machine instead. Only then do the pods contact a metadata service.
  useRole: false
  # The ServiceAccount that has this role. The nodes, and the jobs that verify and restore, run under it.
  serviceAccountName: ""
  # A Secret with ca.crt, if a private CA has signed the store's certificate.
  caSecret: ""
  # Public keys from age-keygen, for which the backup is encrypted. Images before 0.3.0 refuse them.
  recipients: []
  # A Secret whose key "identity" has the private keys. Only the jobs that verify and restore get it. Without it, an
  # encrypted backup is verified with --quick, which reads no data.
  identitySecret: ""
  # backup-interval, backup-snapshot-interval and backup-retention. Empty: 10s, 24h and 168h.
  interval: ""
  snapshotInterval: ""
  retention: ""
  verify:
    # Cron schedule of a job that rehearses a restore, if url is set. Empty: never.
    schedule: "17 4 * * *"
    # The job fails if the backup is older. Keep it above snapshotInterval, because an idle group uploads nothing else.
    maxAge: 26h
    # The id of the only group to check. Set it after a rebuild, while the store still has the old group. Empty: all.
    group: ""
  # Resources of the jobs that verify and restore. They load the whole data set. Empty: those of a node.
  resources: {}
  # Arguments of "holdfast backup restore", for a Job that "helm template" renders. Never set it in a release.
  restore: []

  # Cron schedule of a job that saves a single snapshot, with or without url. Empty: never.
  schedule: ""
  # The PersistentVolumeClaim to write to.
  existingClaim: ""
  # Each backup replaces this file atomically. "$(POD_NAME).rdb" keeps all backups; nothing deletes old ones.
  fileName: backup.rdb
  # The time limit of this job, and of the one that verifies.
  activeDeadlineSeconds: 3600

# The containers of backup.schedule, upgrade.check and "helm test". They have the proxies' nodeSelector and tolerations.
jobs:
  resources:
    requests: {cpu: 50m, memory: 64Mi}
    limits: {memory: 256Mi}

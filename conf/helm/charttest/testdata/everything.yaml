# Turns on every optional part of the chart.
imagePullSecrets: [{name: registry}]
commonLabels: {team: shop}
auth: {existingSecret: mine, existingSecretKey: redis}
tls: {existingSecret: certificate, authClients: true}
service: {type: LoadBalancer, port: 6390, annotations: {internal: "true"}}
proxy: &pod
  replicas: 5
  config: {maxclients: 2000000}
  podLabels: {tier: cache}
  podAnnotations: {owner: shop}
  priorityClassName: high
  nodeSelector: {pool: memory}
  tolerations: [{key: dedicated, operator: Exists}]
  affinity:
    podAntiAffinity:
      requiredDuringSchedulingIgnoredDuringExecution: [{topologyKey: rack}]
  extraEnv: [{name: TZ, value: UTC}]
  extraVolumes: [{name: users, secret: {secretName: users}}]
  extraVolumeMounts: [{name: users, mountPath: /users}]
node:
  <<: *pod
  persistence: {storageClass: fast}
sentinel:
  <<: *pod
  raft: {timeout: 500ms}
  monitor: {write-acks: 2}
networkPolicy:
  clients: [{podSelector: {matchLabels: {app: shop}}}]
  monitoring: [{namespaceSelector: {}}]
metrics: {podMonitor: true, rules: true, labels: {prometheus: main}}
backup:
  url: s3://backups/shop
  existingSecret: keys
  serviceAccountName: backup
  caSecret: ca
  interval: 5s
  snapshotInterval: 6h
  retention: 72h
  verify: {schedule: "@hourly", maxAge: 7h}
  schedule: "0 3 * * *"
  existingClaim: backups

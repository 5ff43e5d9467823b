# docs/kubernetes.md explains how to use the chart. Resources are named after the release.

image:
  repository: quoris
  tag: "" # empty: the chart's version
  pullSecrets: [] # names of Secrets

# The number of pods. Without sharding, three hold the data and the others are spares.
nodes: 3
# The number of pods before this upgrade. Needed to scale down where Helm can't look it up.
previousNodes: 0

sentinel:
  # Opens port 26379, and shows applications Redis with Sentinel instead of a cluster.
  enabled: true
  masterName: mymaster
  # The key of that port's password in the Secret of `auth`. Empty: queries need no login.
  passwordKey: ""

sharding:
  # Splits the cluster once it has more than three nodes. A split can't be undone.
  enabled: false
  # Opens port 6479 for cluster-aware clients. This splits a cluster of three nodes too.
  slotsPort: false

cpu: "1" # each pod's request
memory: 4Gi # each pod's request and limit
maxmemory: 75% # the share of that for data

# Kubernetes doesn't let an upgrade change these. To grow a volume, edit its claim.
storage:
  size: 20Gi
  className: ""

zones:
  required: false # a pod stays pending rather than unbalance the zones
  primary: "" # the zone in which primaries are preferred
nodeSelector: {}
tolerations: []
podAnnotations: {}

auth:
  existingSecret: "" # empty: the release's name
  passwordKey: password
  clusterSecretKey: cluster-secret

# A Secret with an ACL file. Leave `default` out: the chart's jobs log in as that user.
users:
  existingSecret: ""
  key: users.acl

tls:
  # A Secret with tls.crt, tls.key and ca.crt. The certificate must be valid as a client's too,
  # and for the name RELEASE.NAMESPACE.svc. Sentinel clients that check names also need
  # *.RELEASE-nodes.NAMESPACE.svc. Empty: no TLS.
  existingSecret: ""
  # The kubelet has no client certificate, so with this the HTTP port stays unencrypted.
  requireClientCertificates: false

# A ServiceMonitor and a PrometheusRule, for the Prometheus Operator.
monitoring:
  enabled: false
  labels: {} # by which Prometheus selects them
  interval: 15s
  existingSecret: "" # with `username` and `password`; empty: the default user

backup:
  mode: nightly # nightly, continuous or none
  schedule: 0 3 * * * # nightly
  keep: 7 # nightly
  retention: 1d # continuous
  newSource: "" # continuous: the id of a recovered or recreated cluster that may continue the backup
  storage:
    size: 20Gi
    className: ""

# Makes a new cluster the standby of another one.
standby:
  host: ""
  port: 6379
  # The login at the other site. Set it at both sites, so that they can switch roles.
  user: ""
  existingSecret: ""
  passwordKey: password

# After the loss of a majority, makes this pod of that cluster a new cluster.
recovery:
  pod: ""
  clusterId: ""
  allowMissingPartitions: false # accepts the loss of the partitions that the pod lacks

# Further settings of docs/settings.md, such as `maxmemory-policy: allkeys-lru`.
settings: {}

# The image with its tag, such as registry.example/concord:0.6.0. It is the only value that you must set.
image: ""
imagePullSecrets: []

# 3, 5 or 7. Lowering it removes members and deletes their volumes.
replicas: 3

# Kubernetes lets neither change after the installation.
storage:
  size: 10Gi
  # Empty means the default class.
  class: ""

# The cluster fits its limits on data to the memory limit.
resources:
  requests: {cpu: 250m, memory: 1Gi}
  limits: {memory: 1Gi}

# The members spread over nodes and zones where they can. DoNotSchedule makes an even spread over zones a condition.
zoneSpread: ScheduleAnyway
nodeSelector: {}
tolerations: []
priorityClassName: ""
podAnnotations: {}

# Additions to the members' pods, in Kubernetes' own form. For example:
#   extraEnv: [{name: CONCORD_PROBE_ALLOW, value: "10.0.0.0/8:8080"}]
extraEnv: []
extraVolumes: []
extraVolumeMounts: []

# The domain of the Kubernetes cluster, for the certificates.
clusterDomain: cluster.local

tls:
  # Who issues the certificates: controller, cert-manager, or csi-driver (that of cert-manager). It cannot change later.
  issuer: controller
  # For cert-manager and csi-driver, such as {name: concord, kind: Issuer}. The issuer must supply ca.crt.
  issuerRef: {}
  # An issuer for the connections between members alone. By default, it is issuerRef.
  peerIssuerRef: {}
  # Certificates are renewed after two thirds of this time.
  days: 365
  # Another number makes the controller issue new certificates at once.
  generation: 0
  # More names by which clients reach the members.
  extraHosts: []

# The address that the clients of etcd or ZooKeeper use today. The chart creates a Service with that name and port.
serve:
  # http://NAME:PORT, or https://NAME:PORT
  etcd: ""
  # NAME:PORT, or tls://NAME:PORT
  zookeeper: ""
  # Whether clients of an address without TLS may use that protocol's keys without credentials.
  anonymous: true

backup:
  enabled: true
  schedule: 17 3 * * *
  # The doctor warns if no backup has succeeded for longer than this.
  every: 24h
  keep: 14
  size: 20Gi
  class: ""
  # A claim of your own, in place of the one that the chart creates.
  existingClaim: ""
  resources:
    requests: {cpu: 50m, memory: 64Mi}

restore:
  # The name of a file on the backup claim. It is restored once, and only if it is set after all members have lost their volumes.
  backup: ""
  # How long to wait for the old cluster's leases to end. By default, the longest TTL in the backup, from 15s to 3m.
  leaseWait: ""

agents:
  enabled: false
  resources:
    requests: {cpu: 10m, memory: 64Mi}
  tolerations: []
  # For DNS, add a token with services:read:/ as anonymous.token to the secret NAME-agent, and set:
  #   extraEnv: [{name: CONCORD_AGENT_ANONYMOUS_TOKEN_FILE, value: /etc/concord/agent/anonymous.token}]
  extraEnv: []

# A ServiceMonitor and a PrometheusRule. They need the Prometheus operator.
monitoring:
  enabled: false
  # The labels by which your Prometheus selects both.
  labels: {}

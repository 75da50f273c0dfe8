# Required: the Secret that holds the region's folder of `tombolo init`.
settingsSecret: ""

image:
  # Required: the repository to which you pushed the image.
  repository: ""
  # The default is the chart's version.
  tag: ""
  pullSecrets: []

# These must match [listen] in the settings.
ports:
  api: 7401
  admin: 7402
  replication: 7403
  # redis: 7404
  # sentinel: 7406
# Use HTTP if tls.admin is off.
probeScheme: HTTPS

# Each listener has its own Service. Peers in other clusters must reach `replication`.
services:
  api: { type: ClusterIP, annotations: {}, loadBalancerSourceRanges: [] }
  admin: { type: ClusterIP, annotations: {}, loadBalancerSourceRanges: [] }
  replication: { type: ClusterIP, annotations: {}, loadBalancerSourceRanges: [] }
  # redis: { type: ClusterIP, annotations: {}, loadBalancerSourceRanges: [] }

redis:
  # Listen for Redis clients, with a port and a Service. `ports.redis` and `services.redis` change those.
  enabled: false
  # Also listen for clients that demand a real sentinel, on a second port of that Service. `ports.sentinel` changes it.
  sentinel: false

# The Redis ports of spaces, such as { eu: 7405 }. Each gets the Service redis-PORT, which `services` can change.
# Other settings of [spaces.NAME] go into the settings file or `env`, such as TOMBOLO__SPACES__EU__STORAGE__URL.
spaceRedisPorts: {}

# With a database, the region can have several nodes.
database:
  # The Secret whose key `url` holds storage.url.
  urlSecret: ""
  nodes: 2
# Whether several nodes run on different machines: preferred, required or none. `affinity.podAntiAffinity` replaces it.
antiAffinity: preferred
podDisruptionBudget:
  # A drain evicts only one of several nodes at a time. Turn this off if a budget of your own covers the pods.
  enabled: true
# A pod serves on for this long before it stops, while the Services drop it. It needs Kubernetes 1.30.
stopPauseSeconds: 5
# With Parallel, an upgrade also replaces a pod that is not ready. By default a new StatefulSet gets it, and an existing
# one keeps its policy. Set it if you use `helm template` or Argo CD, which cannot tell the two apart.
podManagementPolicy: ""

# The volume holds the data and the backups. Uninstalling keeps it.
storage:
  # To grow the volume, raise this. The upgrade then prints the steps.
  size: 50Gi
  # The default is the cluster's default class.
  className: ""
  # The data directory on the volume. The default is `data`. Change it only for a restore, and keep it afterwards.
  directory: ""

# Scheduled backups go to /var/lib/tombolo/backups. `false` and "" leave the settings file in force.
backup:
  # Take one daily, or at the interval below.
  enabled: false
  # intervalSeconds: 86400
  # keep: 7
  # Archive the changes at this interval, for a restore to a time. 0 turns that off.
  # archiveIntervalSeconds: 10
  # Also upload them to s3://BUCKET/PREFIX.
  s3Url: ""
  s3Endpoint: ""
  s3Region: ""
  # Use the role of the service account instead of keys.
  s3MachineRole: false

restore:
  # A backup: s3://BUCKET/PREFIX/NAME or /var/lib/tombolo/backups/NAME. While this is set, THE REGION IS STOPPED,
  # and a Job restores it. The Job refuses a directory or a database that has data.
  from: ""
  # Take the newest backup in the folder `from`, or the one that it names, and replay its archive.
  latest: false
  # Restore every space of the region, and not only `default`.
  all: false
  # Restore only this space, whatever `all` says. `default` must be there already.
  space: ""
  # Accept a backup of another region or cluster.
  foreign: false
  # Accept a backup from before the regions of a space changed. Its data may return to a region that has left it.
  oldPlacement: false
  # With a database, the number of the pod whose volume has the backup.
  node: 0

# Secrets of the type kubernetes.io/tls, such as cert-manager's. Renewals need no restart.
tls:
  # The region's certificate, with the CA of all regions in ca.crt.
  secret: ""
  # A certificate only for clients.
  httpsSecret: ""
# The names of further Secrets. Each is mounted at /etc/tombolo-secrets/NAME.
extraSecrets: []

# By default, the pods use the namespace's default account.
serviceAccount:
  create: false
  # An existing account, or the name of the created one. That defaults to the release's name.
  name: ""
  # Such as eks.amazonaws.com/role-arn. They imply `create`.
  annotations: {}

# The region's memory bound follows this limit.
resources:
  requests: { cpu: "1", memory: 2Gi }
  limits: { memory: 2Gi }

# Variables that override settings, such as TOMBOLO__LOG__FORMAT: json. Quote numbers.
# A map names a source, such as { secretKeyRef: { name: db, key: password } }. They also override the chart's variables.
env: {}
# A Secret with further variables, such as AWS_SECRET_ACCESS_KEY.
envSecret: ""
# The names of more such Secrets.
extraEnvSecrets: []

podLabels: {}
podAnnotations: {}
nodeSelector: {}
tolerations: []
affinity: {}

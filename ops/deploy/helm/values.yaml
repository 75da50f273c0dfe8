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
  # For Redis clients, set listen.redis, and add `redis` here and under `services`.
  # redis: 7404
# Use HTTP if tls.admin is off.
probeScheme: HTTPS

# Each listener has its own Service. Peers in other clusters must reach `replication`.
services:
  api: { type: ClusterIP, annotations: {}, loadBalancerSourceRanges: [] }
  admin: { type: ClusterIP, annotations: {}, loadBalancerSourceRanges: [] }
  replication: { type: ClusterIP, annotations: {}, loadBalancerSourceRanges: [] }
  # redis: { type: ClusterIP, annotations: {}, loadBalancerSourceRanges: [] }

# With a database, the region can have several nodes. Spread them over machines with `affinity`.
database:
  # The Secret whose key `url` holds storage.url.
  urlSecret: ""
  nodes: 2

# The volume holds the data and the backups. Uninstalling keeps it.
storage:
  size: 50Gi
  # The default is the cluster's default class.
  className: ""

# The region's memory bound follows this limit.
resources:
  requests: { cpu: "1", memory: 2Gi }
  limits: { memory: 2Gi }

# Variables that override settings, such as TOMBOLO__LOG__FORMAT: json. Quote numbers.
env: {}
# A Secret with further variables, such as AWS_SECRET_ACCESS_KEY.
envSecret: ""

podAnnotations: {}
nodeSelector: {}
tolerations: []
affinity: {}

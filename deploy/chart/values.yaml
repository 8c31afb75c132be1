# Values are named as in Apache Pulsar's own chart. Install it into the namespace of Pulsar.

pulsar:
  # The release of Pulsar's chart. Empty names below are derived from it: "pulsar" has the Service and StatefulSet
  # pulsar-broker, "prod" has prod-pulsar-broker.
  release: pulsar
  webServiceUrl: "" # http://BROKER:8080
  serviceUrl: "" # pulsar://BROKER:6650
  # All broker StatefulSets, as name or namespace/name. Used by ballast.autoDrain, rollout and zones.
  statefulSets: []

images:
  imagePullSecrets: []
  ballast:
    repository: ballast
    tag: "" # in quotes, or YAML reads 1.10 as 1.1; the default is appVersion of the chart
    pullPolicy: IfNotPresent

auth:
  authentication:
    enabled: false
    provider: jwt # jwt, mtls or oauth2; the role must be a super-user
    jwt:
      secretName: "" # RELEASE-token-admin, with the key TOKEN
    mtls:
      secretName: "" # with the keys tls.crt and tls.key; requires tls.enabled
    oauth2:
      secretName: "" # with the key credentials.json, holding client_id and client_secret
      issuerUrl: ""
      audience: ""
      scope: ""

tls:
  # Switches the addresses to https (8443) and pulsar+ssl (6651). A plaintext address on another port is an error.
  enabled: false
  caSecretName: "" # RELEASE-ca-tls, with the key ca.crt

ballast:
  component: ballast
  # One leader and one standby.
  replicaCount: 2
  # Settings: broker.conf keys and Ballast's own (docs/configuration.md).
  # advise moves nothing by itself, but writes Ballast's own topics and accepts manual moves and drains.
  # To balance, set ballastMode: govern and ballastTakeOver: true.
  # kubectl port-forward needs no login until you configure one here, such as ballastHttpTokenFile (docs/security.md).
  configData:
    ballastMode: advise
  # Flags for ballast run, such as [--record, /recordings] with a writable volume mounted there.
  # The watchdog gets them too.
  extraArgs: []
  # Group that owns mounted volumes; 65532 lets Ballast write to a persistent volume. 0 leaves it unset.
  fsGroup: 0
  # Further environment, as a list of name and value.
  extraEnvs: []
  extraVolumes: []
  extraVolumeMounts: []
  annotations: {}
  nodeSelector: {}
  tolerations: []
  # Seconds for restoring Pulsar's shedding settings at shutdown.
  gracePeriod: 90
  resources:
    requests:
      memory: 384Mi
      cpu: 300m
  probe:
    liveness:
      enabled: true
      failureThreshold: 10
      initialDelaySeconds: 10
      periodSeconds: 10
      timeoutSeconds: 5
    readiness:
      enabled: true
      failureThreshold: 10
      initialDelaySeconds: 5
      periodSeconds: 10
      timeoutSeconds: 5
  pdb:
    usePolicy: true
    maxUnavailable: 1
  service_account:
    annotations: {}
  service:
    annotations: {}
    port: 8484
  # With ballastTakeOver, a CronJob restores Pulsar's shedding if every instance is gone (docs/high-availability.md).
  watchdog:
    enabled: true
    after: 3m # without a leader
    annotations: {} # of its pods
  # For the Prometheus operator.
  serviceMonitor:
    enabled: false
    interval: 15s
    labels: {}
    tlsConfig: {} # set it when configData has ballastHttpCertFile
    # With ballastHttpAuthenticateMetrics, the Secret of a dashboard token: {credentials: {name: SECRET, key: KEY}}
    authorization: {}
  # Without autoDrain, rollout or zones, the service account has no permissions and its token is not mounted.
  # Drain a broker whenever Kubernetes terminates its pod. Needs govern mode and the brokers' preStop hook
  # (docs/kubernetes.md). Grants read access only.
  autoDrain:
    enabled: false
  # Allow `ballast rollout restart`, run in one of this chart's pods, to evict broker pods.
  rollout:
    enabled: false
    maxReplicas: 128 # eviction is granted by pod name, for ordinals below this
    statefulSet: "" # deprecated: use pulsar.statefulSets
  # Take the brokers' zones from the label topology.kubernetes.io/zone (docs/zones.md). Grants read access only.
  zones:
    enabled: false
    listNodes: true # adds a ClusterRole; not needed where Kubernetes copies the label to pods

pulsar:
  webServiceUrl: http://pulsar-broker:8080
  serviceUrl: pulsar://pulsar-broker:6650
images:
  imagePullSecrets: []
  ballast:
    repository: ballast
    tag: "" # appVersion of the chart
    pullPolicy: IfNotPresent
auth:
  authentication:
    enabled: false
    jwt:
      secretName: pulsar-token-admin
tls:
  enabled: false
  caSecretName: pulsar-ca-tls
ballast:
  component: ballast
  replicaCount: 2
  configData:
    ballastMode: advise
  extraEnvs: []
  annotations: {}
  nodeSelector: {}
  tolerations: []
  gracePeriod: 90
  resources:
    requests:
      memory: 128Mi
      cpu: 100m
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
  serviceMonitor:
    enabled: false
    interval: 15s
    labels: {}
  rollout:
    enabled: false
    statefulSet: pulsar-broker

broker:
  replicaCount: 3
  gracePeriod: 30
  extraEnvs: []
  autoscaling: {enabled: false, minReplicas: 1, maxReplicas: 3, metrics: null, behavior: null}

# Scales the brokers to Ballast's recommendation with KEDA's Prometheus scaler.
# This conflicts with Pulsar's chart, which also sets replicas: see docs/kubernetes.md before the next helm upgrade.
apiVersion: keda.sh/v1alpha1
kind: ScaledObject
metadata:
  name: pulsar-broker
spec:
  scaleTargetRef: {apiVersion: apps/v1, kind: StatefulSet, name: pulsar-broker}
  minReplicaCount: 3
  maxReplicaCount: 30
  advanced:
    horizontalPodAutoscalerConfig:
      behavior:
        scaleDown:
          policies:
            - {type: Pods, value: 1, periodSeconds: 300}
  triggers:
    - type: prometheus
      metadata:
        serverAddress: http://prometheus-operated.monitoring:9090
        query: max(ballast_recommended_brokers{cluster="pulsar"})
        threshold: "1"
        ignoreNullValues: "false" # an absent metric keeps the current replica count

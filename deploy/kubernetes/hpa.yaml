# With Pulsar's chart, which also sets replicas, use autoscaling-values.yaml instead of this file.
# Scales the brokers to Ballast's recommendation. Every Ballast pod exports the metric and the HPA adds series up,
# so the metrics adapter must serve their maximum. For prometheus-adapter:
#   externalRules:
#     - seriesQuery: ballast_recommended_brokers
#       resources: {namespaced: false}
#       metricsQuery: max by (cluster) (<<.Series>>{<<.LabelMatchers>>})
apiVersion: autoscaling/v2
kind: HorizontalPodAutoscaler
metadata:
  name: pulsar-broker
spec:
  scaleTargetRef: {apiVersion: apps/v1, kind: StatefulSet, name: pulsar-broker}
  minReplicas: 3
  maxReplicas: 30
  metrics:
    - type: External
      external:
        metric:
          name: ballast_recommended_brokers
          selector:
            matchLabels: {cluster: pulsar}
        target: {type: AverageValue, averageValue: "1"}
  behavior:
    scaleDown:
      policies:
        - {type: Pods, value: 1, periodSeconds: 300}

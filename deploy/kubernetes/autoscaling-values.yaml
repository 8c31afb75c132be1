# hpa.yaml as values for Pulsar's chart. On a running cluster, apply them only as docs/kubernetes.md describes:
# a plain helm upgrade resets the StatefulSet to one broker.
broker:
  autoscaling:
    enabled: true
    minReplicas: 3 # the chart's default is 1
    maxReplicas: 30 # the chart's default is 3; never set it below the current count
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

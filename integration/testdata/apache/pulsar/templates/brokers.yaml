{{- $b := .Values.broker }}
apiVersion: apps/v1
kind: StatefulSet
metadata: {name: pulsar-broker}
spec:
  {{- if not $b.autoscaling.enabled }}
  replicas: {{ $b.replicaCount }}
  {{- end }}
  serviceName: pulsar-broker-headless
  podManagementPolicy: Parallel
  selector:
    matchLabels: {component: broker}
  template:
    metadata:
      labels: {component: broker}
    spec:
      terminationGracePeriodSeconds: {{ $b.gracePeriod }}
      containers:
        - name: pulsar-broker
          image: pulsar
          env: {{ with $b.extraEnvs }}{{ toJson . }}{{ end }}
{{- if $b.autoscaling.enabled }}
---
apiVersion: autoscaling/v2
kind: HorizontalPodAutoscaler
metadata: {name: pulsar-broker}
spec:
  scaleTargetRef: {apiVersion: apps/v1, kind: StatefulSet, name: pulsar-broker}
  {{- omit $b.autoscaling "enabled" | toYaml | nindent 2 }}
{{- end }}

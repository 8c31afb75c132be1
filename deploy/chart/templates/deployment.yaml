{{- $b := .Values.ballast }}
apiVersion: apps/v1
kind: Deployment
metadata:
  name: {{ include "ballast.name" . }}
  labels: {{- include "ballast.labels" . | nindent 4 }}
spec:
  replicas: {{ $b.replicaCount }}
  selector:
    matchLabels: {{- include "ballast.matchLabels" . | nindent 6 }}
  template:
    metadata:
      labels: {{- include "ballast.labels" . | nindent 8 }}
      annotations:
        # The pods start anew when the settings change.
        checksum/config: {{ include (print $.Template.BasePath "/configmap.yaml") . | sha256sum }}
        {{- with $b.annotations }}{{ toYaml . | nindent 8 }}{{ end }}
    spec:
      terminationGracePeriodSeconds: {{ $b.gracePeriod }}
      {{- include "ballast.pod" (dict "chart" . "claims" true) | trim | nindent 6 }}
      affinity:
        podAntiAffinity:
          preferredDuringSchedulingIgnoredDuringExecution:
            - weight: 100
              podAffinityTerm:
                topologyKey: kubernetes.io/hostname
                labelSelector:
                  matchLabels: {{- include "ballast.matchLabels" . | nindent 20 }}
      containers:
        - name: ballast
          args: [run{{ range get $b "extraArgs" | default list }}, {{ quote . }}{{ end }}]
          {{- include "ballast.container" (dict "chart" . "claims" true) | trim | nindent 10 }}
          ports:
            - name: http
              containerPort: {{ $b.service.port }}
          {{- range $name, $path := dict "liveness" "/healthz" "readiness" "/readyz" }}
          {{- with index $b.probe $name }}
          {{- if .enabled }}
          {{ $name }}Probe:
            httpGet:
              path: {{ $path }}
              port: http
              scheme: {{ include "ballast.scheme" $ | upper }}
            {{- omit . "enabled" | toYaml | nindent 12 }}
          {{- end }}
          {{- end }}
          {{- end }}

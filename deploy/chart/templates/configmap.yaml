apiVersion: v1
kind: ConfigMap
metadata:
  name: {{ include "ballast.name" . }}
  labels: {{- include "ballast.labels" . | nindent 4 }}
data:
  ballast.yaml: |
    {{- include "ballast.settings" . | trim | nindent 4 }}

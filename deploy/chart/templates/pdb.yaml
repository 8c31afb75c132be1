{{- if .Values.ballast.pdb.usePolicy }}
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: {{ include "ballast.name" . }}
  labels: {{- include "ballast.labels" . | nindent 4 }}
spec:
  maxUnavailable: {{ .Values.ballast.pdb.maxUnavailable }}
  {{- if semverCompare ">=1.27.0-0" .Capabilities.KubeVersion.Version }}
  # Both pods are unready while Pulsar is down. That must not block node drains.
  unhealthyPodEvictionPolicy: AlwaysAllow
  {{- end }}
  selector:
    matchLabels: {{- include "ballast.matchLabels" . | nindent 6 }}
{{- end }}

{{- $b := .Values.ballast }}
{{- if and (dig "watchdog" "enabled" true $b) (include "ballast.takesOver" .) }}
apiVersion: batch/v1
kind: CronJob
metadata:
  name: {{ include "ballast.name" . | trunc 43 | trimSuffix "-" }}-watchdog
  labels: {{- include "ballast.labels" . | nindent 4 }}
spec:
  schedule: "* * * * *"
  concurrencyPolicy: Forbid
  startingDeadlineSeconds: 50
  successfulJobsHistoryLimit: 1
  jobTemplate:
    spec:
      backoffLimit: 0
      activeDeadlineSeconds: 150
      ttlSecondsAfterFinished: 3600
      template:
        metadata:
          labels: # the Service and the disruption budget must not select these pods
            app.kubernetes.io/name: ballast
            app.kubernetes.io/instance: {{ .Release.Name }}
            app.kubernetes.io/component: {{ $b.component }}-watchdog
          {{- with dig "watchdog" "annotations" dict $b }}
          annotations: {{- toYaml . | nindent 12 }}
          {{- end }}
        spec:
          restartPolicy: Never
          {{- include "ballast.pod" (dict "chart" . "claims" false) | trim | nindent 10 }}
          containers:
            - name: watchdog
              args: [watchdog, --after, {{ dig "watchdog" "after" "3m" $b | quote }}, --timeout, 2m
                {{- range get $b "extraArgs" | default list }}, {{ quote . }}{{ end }}]
              {{- include "ballast.container" (dict "chart" . "claims" false) | trim | nindent 14 }}
{{- end }}

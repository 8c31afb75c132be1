{{/* What the instances and the watchdog share. Without .claims, persistent volumes are left out: one that is attached
to another node would keep the watchdog from starting. */}}
{{- define "ballast.pod" -}}
{{- $claims := .claims }}
{{- with .chart }}
{{- $b := .Values.ballast }}
{{- $provider := include "ballast.authProvider" . }}
{{- $release := include "ballast.pulsarRelease" . }}
serviceAccountName: {{ include "ballast.name" . }}
automountServiceAccountToken: {{ not (empty (include "ballast.statefulSets" .)) }}
{{- with .Values.images.imagePullSecrets }}
imagePullSecrets: {{- range . }}{{ printf "- name: %s" . | nindent 2 }}{{ end }}
{{- end }}
{{- with $b.nodeSelector }}
nodeSelector: {{- toYaml . | nindent 2 }}
{{- end }}
{{- with $b.tolerations }}
tolerations: {{- toYaml . | nindent 2 }}
{{- end }}
securityContext:
  runAsNonRoot: true
  {{- with get $b "fsGroup" }}
  fsGroup: {{ int64 . }}
  {{- end }}
  seccompProfile:
    type: RuntimeDefault
volumes:
  - name: config
    configMap:
      name: {{ include "ballast.name" . }}
  {{- if eq $provider "jwt" }}
  - name: token
    secret:
      secretName: {{ .Values.auth.authentication.jwt.secretName | default (print $release "-token-admin") }}
  {{- else if $provider }}
  {{- $missing := printf "auth.authentication.%s.secretName is empty: name the credentials' secret" $provider }}
  - name: {{ $provider }}
    secret:
      secretName: {{ dig $provider "secretName" "" .Values.auth.authentication | required $missing }}
  {{- end }}
  {{- if .Values.tls.enabled }}
  - name: tls
    secret:
      secretName: {{ .Values.tls.caSecretName | default (print $release "-ca-tls") }}
      items:
        - key: ca.crt
          path: ca.crt
  {{- end }}
  {{- range get $b "extraVolumes" | default list }}
  {{- if or $claims (not (hasKey . "persistentVolumeClaim")) }}{{ list . | toYaml | nindent 2 }}{{ end }}
  {{- end }}
{{- end }}
{{- end }}

{{- define "ballast.container" -}}
{{- $claims := .claims }}
{{- with .chart }}
{{- $b := .Values.ballast }}
{{- $provider := include "ballast.authProvider" . }}
{{- $skipped := list }}
{{- range get $b "extraVolumes" | default list }}
{{- if and (not $claims) (hasKey . "persistentVolumeClaim") }}{{ $skipped = append $skipped .name }}{{ end }}
{{- end }}
image: "{{ .Values.images.ballast.repository }}:{{ include "ballast.tag" . }}"
imagePullPolicy: {{ .Values.images.ballast.pullPolicy }}
env:
  - name: BALLAST_CONFIG # also for commands by kubectl exec
    value: /etc/ballast/config/ballast.yaml
  {{- with $b.extraEnvs }}{{ toYaml . | nindent 2 }}{{ end }}
resources: {{- toYaml $b.resources | nindent 2 }}
securityContext:
  allowPrivilegeEscalation: false
  readOnlyRootFilesystem: true
  capabilities:
    drop: [ALL]
volumeMounts:
  - name: config
    mountPath: /etc/ballast/config
  {{- if eq $provider "jwt" }}
  - name: token
    mountPath: /etc/ballast/token
  {{- else if $provider }}
  - name: {{ $provider }}
    mountPath: /etc/ballast/{{ $provider }}
  {{- end }}
  {{- if .Values.tls.enabled }}
  - name: tls
    mountPath: /etc/ballast/tls
  {{- end }}
  {{- range get $b "extraVolumeMounts" | default list }}
  {{- if not (has .name $skipped) }}{{ list . | toYaml | nindent 2 }}{{ end }}
  {{- end }}
{{- end }}
{{- end }}

{{/* Not empty if the settings, the flags or the environment can turn the take-over on. */}}
{{- define "ballast.takesOver" -}}
{{- $b := .Values.ballast }}
{{- if eq (get $b.configData "ballastTakeOver" | toString | lower) "true" }}yes{{ end }}
{{- if regexMatch "(?i)take[-_]?over" (toJson (list (get $b "extraArgs") $b.extraEnvs)) }}yes{{ end }}
{{- end }}

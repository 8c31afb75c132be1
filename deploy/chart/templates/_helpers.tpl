{{- define "ballast.name" -}}
{{- if contains .Values.ballast.component .Release.Name }}{{ .Release.Name | trunc 63 | trimSuffix "-" }}
{{- else }}{{ printf "%s-%s" .Release.Name .Values.ballast.component | trunc 63 | trimSuffix "-" }}{{ end }}
{{- end }}

{{- define "ballast.matchLabels" -}}
app.kubernetes.io/name: ballast
app.kubernetes.io/instance: {{ .Release.Name }}
app.kubernetes.io/component: {{ .Values.ballast.component }}
{{- end }}

{{- define "ballast.labels" -}}
{{ include "ballast.matchLabels" . }}
app.kubernetes.io/version: {{ .Chart.AppVersion | quote }}
app.kubernetes.io/managed-by: {{ .Release.Service }}
helm.sh/chart: {{ .Chart.Name }}-{{ .Chart.Version }}
{{- end }}

{{/* Values are read with get and dig where helm upgrade --reuse-values from an older chart leaves them undefined. */}}
{{- define "ballast.pulsarRelease" -}}
{{ get .Values.pulsar "release" | default "pulsar" }}
{{- end }}

{{/* The name of the brokers' Service and StatefulSet in Pulsar's chart. */}}
{{- define "ballast.broker" -}}
{{- $release := include "ballast.pulsarRelease" . -}}
{{ $release }}{{ if not (contains "pulsar" $release) }}-pulsar{{ end }}-broker
{{- end }}

{{/* Comma-separated namespace/name of the broker StatefulSets; empty when Ballast needs no Kubernetes access. */}}
{{- define "ballast.statefulSets" -}}
{{- $b := .Values.ballast }}
{{- if or $b.rollout.enabled (dig "autoDrain" "enabled" false $b) (dig "zones" "enabled" false $b) }}
{{- $single := $b.rollout.statefulSet | default (include "ballast.broker" .) }}
{{- range $i, $set := get .Values.pulsar "statefulSets" | default (list $single) }}
{{- if $i }},{{ end }}{{ if not (contains "/" $set) }}{{ $.Release.Namespace }}/{{ end }}{{ $set }}
{{- end }}
{{- end }}
{{- end }}

{{- define "ballast.authProvider" -}}
{{- with .Values.auth.authentication }}{{ if .enabled }}{{ get . "provider" | default "jwt" }}{{ end }}{{ end }}
{{- end }}

{{- define "ballast.scheme" -}}
{{- $https := get .Values.ballast.configData "ballastHttpCertFile" }}
{{- range .Values.ballast.extraEnvs }}{{ if eq .name "BALLAST_HTTP_CERT_FILE" }}{{ $https = true }}{{ end }}{{ end -}}
http{{ if $https }}s{{ end }}
{{- end }}

{{/* The image tag. YAML turns an unquoted one into a number, which keeps at most 15 digits and no trailing zeros after
the point: 1.10 becomes 1.1, and 1.0 becomes 1. */}}
{{- define "ballast.tag" -}}
{{- $tag := .Values.images.ballast.tag | default .Chart.AppVersion }}
{{- $text := include "ballast.text" (list $tag) }}
{{- if and (kindIs "float64" $tag) (or (eq $text "1") (not (regexMatch "^[0-9]{1,15}$" $text))) }}
{{- fail (printf "images.ballast.tag was read as the number %s: put the tag in quotes" $text) }}
{{- end }}
{{- $text }}
{{- end }}

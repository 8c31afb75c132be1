{{- $b := .Values.ballast }}
{{- $byNamespace := dict }}
{{- range include "ballast.statefulSets" . | splitList "," | compact }}
{{- $_ := set $byNamespace (dir .) (append (get $byNamespace (dir .) | default list) (base .)) }}
{{- end }}
{{- range $namespace, $sets := $byNamespace }}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  name: {{ include "ballast.name" $ }}
  namespace: {{ $namespace | quote }}
  labels: {{- include "ballast.labels" $ | nindent 4 }}
rules:
  - apiGroups: [apps]
    resources: [statefulsets]
    resourceNames: {{ toJson $sets }}
    verbs: [get, watch]
  # RBAC cannot restrict a list by label.
  - apiGroups: [""]
    resources: [pods]
    verbs: [list, watch]
  {{- if dig "autoDrain" "enabled" false $b }}
  # ballast doctor checks that terminating brokers keep their DNS names.
  - apiGroups: [""]
    resources: [services]
    verbs: [get]
  {{- end }}
  {{- if $b.rollout.enabled }}
  - apiGroups: [""]
    resources: [pods/eviction]
    verbs: [create]
    resourceNames:
      {{- range $set := $sets }}
      {{- range until (dig "rollout" "maxReplicas" 128 $b | max 1 | int) }}
      - {{ $set }}-{{ . }}
      {{- end }}
      {{- end }}
  {{- end }}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  name: {{ include "ballast.name" $ }}
  namespace: {{ $namespace | quote }}
  labels: {{- include "ballast.labels" $ | nindent 4 }}
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: Role
  name: {{ include "ballast.name" $ }}
subjects:
  - kind: ServiceAccount
    name: {{ include "ballast.name" $ }}
    namespace: {{ $.Release.Namespace | quote }}
{{- end }}
{{- if and (dig "zones" "enabled" false $b) (dig "zones" "listNodes" true $b) }}
{{- $name := printf "%s-%s-zones" .Release.Namespace (include "ballast.name" .) }}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: {{ $name | quote }}
  labels: {{- include "ballast.labels" . | nindent 4 }}
rules:
  - apiGroups: [""]
    resources: [nodes]
    verbs: [list]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata:
  name: {{ $name | quote }}
  labels: {{- include "ballast.labels" . | nindent 4 }}
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: ClusterRole
  name: {{ $name | quote }}
subjects:
  - kind: ServiceAccount
    name: {{ include "ballast.name" . }}
    namespace: {{ .Release.Namespace | quote }}
{{- end }}

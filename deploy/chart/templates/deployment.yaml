{{- $b := .Values.ballast }}
{{- $provider := include "ballast.authProvider" . }}
{{- $release := include "ballast.pulsarRelease" . }}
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
      serviceAccountName: {{ include "ballast.name" . }}
      automountServiceAccountToken: {{ not (empty (include "ballast.statefulSets" .)) }}
      terminationGracePeriodSeconds: {{ $b.gracePeriod }}
      {{- with .Values.images.imagePullSecrets }}
      imagePullSecrets: {{- range . }}{{ printf "- name: %s" . | nindent 8 }}{{ end }}
      {{- end }}
      {{- with $b.nodeSelector }}
      nodeSelector: {{- toYaml . | nindent 8 }}
      {{- end }}
      {{- with $b.tolerations }}
      tolerations: {{- toYaml . | nindent 8 }}
      {{- end }}
      affinity:
        podAntiAffinity:
          preferredDuringSchedulingIgnoredDuringExecution:
            - weight: 100
              podAffinityTerm:
                topologyKey: kubernetes.io/hostname
                labelSelector:
                  matchLabels: {{- include "ballast.matchLabels" . | nindent 20 }}
      securityContext:
        runAsNonRoot: true
        {{- with get $b "fsGroup" }}
        fsGroup: {{ int64 . }}
        {{- end }}
        seccompProfile:
          type: RuntimeDefault
      containers:
        - name: ballast
          image: "{{ .Values.images.ballast.repository }}:{{ include "ballast.tag" . }}"
          imagePullPolicy: {{ .Values.images.ballast.pullPolicy }}
          args: [run{{ range get $b "extraArgs" | default list }}, {{ quote . }}{{ end }}]
          env:
            - name: BALLAST_CONFIG # also for commands by kubectl exec
              value: /etc/ballast/config/ballast.yaml
            {{- with $b.extraEnvs }}{{ toYaml . | nindent 12 }}{{ end }}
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
          resources: {{- toYaml $b.resources | nindent 12 }}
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
            {{- with get $b "extraVolumeMounts" }}{{ toYaml . | nindent 12 }}{{ end }}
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
        {{- with get $b "extraVolumes" }}{{ toYaml . | nindent 8 }}{{ end }}

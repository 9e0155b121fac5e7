{{- if .Values.jaeger.enabled }}
{{- $full := include "postino.fullname" . }}
{{- /*
Without GOMEMLIMIT, Go's heap grows to twice its live data. A trace gets 40 KiB of that limit, and the process itself
64 MiB. Jaeger refuses a search for more traces than it keeps.
*/}}
{{- $heap := div (mul 4 (include "postino.memoryLimit" (list . "jaeger") | int64)) 5 }}
{{- $fitting := ternary (div (mul (sub $heap 64) 1024) 40 | max 100) 50000 (gt $heap 0) }}
{{- $maxTraces := .Values.jaeger.maxTraces | default $fitting | int }}
apiVersion: apps/v1
kind: Deployment
metadata:
  {{- include "postino.metadata" (list . (printf "%s-jaeger" $full) "jaeger") | nindent 2 }}
spec:
  replicas: 1
  strategy: {type: Recreate}
  selector:
    matchLabels:
      {{- include "postino.selector" . | nindent 6 }}
      app.kubernetes.io/component: jaeger
  template:
    metadata:
      {{- include "postino.podMetadata" (list . "jaeger" .Values.podDefaults.podLabels (dict
            "checksum/config" ($maxTraces | toString | sha256sum))) | nindent 6 }}
    spec:
      automountServiceAccountToken: false
      enableServiceLinks: false
      {{- with .Values.image.pullSecrets }}
      imagePullSecrets:
        {{- toYaml . | nindent 8 }}
      {{- end }}
      {{- range $key := list "nodeSelector" "tolerations" "priorityClassName" }}
      {{- with get $.Values.podDefaults $key }}
      {{- dict $key . | toYaml | nindent 6 }}
      {{- end }}
      {{- end }}
      securityContext:
        {{- include "postino.podSecurity" . | nindent 8 }}
      containers:
        - name: jaeger
          image: {{ .Values.jaeger.image | quote }}
          args: [--config, /etc/jaeger/jaeger.yaml]
          {{- if gt $heap 0 }}
          env:
            - {name: GOMEMLIMIT, value: {{ $heap }}MiB}
          {{- end }}
          securityContext:
            {{- include "postino.containerSecurity" . | nindent 12 }}
          ports:
            - {name: otlp, containerPort: 4317}
            - {name: ui, containerPort: 16686}
          # Jaeger would trace each HTTP probe, and those traces would evict the mail's.
          readinessProbe:
            tcpSocket: {port: ui}
          {{- with .Values.jaeger.resources }}
          resources:
            {{- toYaml . | nindent 12 }}
          {{- end }}
          volumeMounts:
            - name: config
              mountPath: /etc/jaeger
              readOnly: true
      volumes:
        - name: config
          configMap:
            name: {{ $full }}-jaeger
---
apiVersion: v1
kind: ConfigMap
metadata:
  {{- include "postino.metadata" (list . (printf "%s-jaeger" $full) "jaeger") | nindent 2 }}
data:
  jaeger.yaml: |
    service:
      extensions: [jaeger_storage, jaeger_query]
      pipelines:
        traces:
          receivers: [otlp]
          processors: [batch]
          exporters: [jaeger_storage_exporter]
    extensions:
      jaeger_query:
        storage:
          traces: memory
        http:
          endpoint: {{ ternary "\"[::]:16686\"" "0.0.0.0:16686" (eq .Values.network.ipFamily "IPv6") }}
      jaeger_storage:
        backends:
          memory:
            memory:
              max_traces: {{ $maxTraces }}
    receivers:
      otlp:
        protocols:
          grpc:
            endpoint: {{ ternary "\"[::]:4317\"" "0.0.0.0:4317" (eq .Values.network.ipFamily "IPv6") }}
    processors:
      batch: {}
    exporters:
      jaeger_storage_exporter:
        trace_storage: memory
---
apiVersion: v1
kind: Service
metadata:
  {{- include "postino.metadata" (list . (printf "%s-jaeger" $full) "jaeger") | nindent 2 }}
spec:
  selector:
    {{- include "postino.selector" . | nindent 4 }}
    app.kubernetes.io/component: jaeger
  ports:
    - {name: otlp, port: 4317, targetPort: otlp}
    - {name: ui, port: 16686, targetPort: ui}
{{- end }}

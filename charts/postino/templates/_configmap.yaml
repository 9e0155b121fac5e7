apiVersion: v1
kind: ConfigMap
metadata:
  {{- include "postino.metadata" (list . (printf "%s-config" (include "postino.fullname" .)) "config") | nindent 2 }}
  annotations:
    # What an upgrade is checked against.
    postino/shards: {{ .Values.cluster.shards | int | quote }}
    postino/store-replicas: {{ .Values.store.replicas | int | quote }}
    postino/tracking-percent: {{ include "postino.volumePercent" (list . "tracking") | quote }}
    postino/reserve-percent: {{ include "postino.volumePercent" (list . "reserve") | quote }}
    postino/grpc: {{ include "postino.grpcMode" .Values }}
    {{- with include "postino.encryption" . | fromJson }}
    postino/encryption-key: {{ printf "%s/%s" .secret (first .keys) | quote }}
    {{- end }}
    {{- with include "postino.bucket" (list . "objectStorage") | fromJson }}
    postino/object-storage: {{ trimAll "/" .url | quote }}
    {{- end }}
data:
  {{- range $role := list "store" "routing" "queue" "ingress" "access" }}
  {{ $role }}.toml: |
    {{- include "postino.config" (list $ $role "all") | nindent 4 }}
  {{- end }}
---
apiVersion: v1
kind: ConfigMap
metadata:
  {{- include "postino.metadata" (list . (printf "%s-scripts" (include "postino.fullname" .)) "config") | nindent 2 }}
data:
  {{- range $file := list "cluster-init.sh" "backup.sh" "check.sh" }}
  {{ $file }}: |
    {{- include "postino.script" (list $ $file) | nindent 4 }}
  {{- end }}

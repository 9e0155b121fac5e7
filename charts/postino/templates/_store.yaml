{{- $full := include "postino.fullname" . -}}
{{- $store := include "postino.tier" (list . "store") | fromJson -}}
# Names of the single store pods. They must find each other before any of them is ready.
apiVersion: v1
kind: Service
metadata:
  {{- include "postino.metadata" (list . (printf "%s-store" $full) "store") | nindent 2 }}
spec:
  clusterIP: None
  publishNotReadyAddresses: true
  selector:
    {{- include "postino.selector" . | nindent 4 }}
    app.kubernetes.io/component: store
  ports:
    - {name: grpc, port: 2090, targetPort: grpc}
---
# The store pods that are ready and not terminating. The preStop hook and the readiness probe look this name up.
apiVersion: v1
kind: Service
metadata:
  {{- include "postino.metadata" (list . (printf "%s-store-ready" $full) "store") | nindent 2 }}
spec:
  clusterIP: None
  selector:
    {{- include "postino.selector" . | nindent 4 }}
    app.kubernetes.io/component: store
  ports:
    - {name: grpc, port: 2090, targetPort: grpc}
---
apiVersion: apps/v1
kind: StatefulSet
metadata:
  {{- include "postino.metadata" (list . (printf "%s-store" $full) "store" $store.labels) | nindent 2 }}
  {{- with $store.annotations }}
  annotations:
    {{- toYaml . | nindent 4 }}
  {{- end }}
spec:
  serviceName: {{ $full }}-store
  replicas: {{ int .Values.store.replicas }}
  # No pod is ready before a majority runs, so none can wait for the one before it.
  podManagementPolicy: Parallel
  # A rollout ignores unready pods with lower numbers, and some versions of Kubernetes ignore minReadySeconds. The
  # preStop hook keeps the quorum.
  minReadySeconds: 10
  updateStrategy:
    type: RollingUpdate
    # With this, a pod that is deleted during a rollout comes back with the new revision, which may be its repair.
    rollingUpdate: {partition: 0}
  persistentVolumeClaimRetentionPolicy:
    whenDeleted: {{ .Values.store.persistence.whenDeleted }}
    whenScaled: {{ .Values.store.persistence.whenScaled }}
  selector:
    matchLabels:
      {{- include "postino.selector" . | nindent 6 }}
      app.kubernetes.io/component: store
  template:
    {{- include "postino.pod" (list . "store") | nindent 4 }}
  volumeClaimTemplates:
    - apiVersion: v1
      kind: PersistentVolumeClaim
      metadata:
        name: data
        labels:
          {{- merge (include "postino.selector" . | fromYaml) (dict "app.kubernetes.io/component" "store") .Values.store.persistence.labels | toYaml | nindent 10 }}
        {{- with .Values.store.persistence.annotations }}
        annotations:
          {{- toYaml . | nindent 10 }}
        {{- end }}
      spec:
        accessModes:
          {{- toYaml .Values.store.persistence.accessModes | nindent 10 }}
        {{- with include "postino.storeClass" . }}
        storageClassName: {{ . }}
        {{- end }}
        resources:
          requests:
            storage: {{ .Values.store.persistence.size }}

{{- range $name := list "routing" "queue" "ingress" "access" }}
{{- $tier := include "postino.tier" (list $ $name) | fromJson }}
{{- $replicas := include "postino.replicas" (list $ $name) }}
---
apiVersion: apps/v1
kind: Deployment
metadata:
  {{- include "postino.metadata" (list $ (printf "%s-%s" (include "postino.fullname" $) $name) $name $tier.labels) | nindent 2 }}
  {{- with merge (ternary (dict "postino/replicas" "autoscaled") dict (empty $replicas)) ($tier.annotations | default dict) }}
  annotations:
    {{- toYaml . | nindent 4 }}
  {{- end }}
spec:
  {{- with $replicas }}
  replicas: {{ . }}
  {{- end }}
  strategy:
    type: RollingUpdate
    rollingUpdate: {maxUnavailable: 0, maxSurge: 1}
  selector:
    matchLabels:
      {{- include "postino.selector" $ | nindent 6 }}
      app.kubernetes.io/component: {{ $name }}
  template:
    {{- include "postino.pod" (list $ $name) | nindent 4 }}
{{- if $tier.autoscaling.enabled }}
---
{{- include (ternary "postino.scaledObject" "postino.horizontalPodAutoscaler" $.Values.keda.enabled) (list $ $name) }}
{{- end }}
{{- end }}
---
# Each client's connection goes to one routing pod, chosen when it is made; it makes a new one every minute.
apiVersion: v1
kind: Service
metadata:
  {{- include "postino.metadata" (list . (printf "%s-routing" (include "postino.fullname" .)) "routing") | nindent 2 }}
spec:
  selector:
    {{- include "postino.selector" . | nindent 4 }}
    app.kubernetes.io/component: routing
  ports:
    - {name: grpc, port: 2090, targetPort: grpc}
{{- if .Values.services.web.enabled }}
---
# Access pods submit the messages of JMAP and web mail here.
apiVersion: v1
kind: Service
metadata:
  {{- include "postino.metadata" (list . (printf "%s-submit" (include "postino.fullname" .)) "ingress") | nindent 2 }}
spec:
  selector:
    {{- include "postino.selector" . | nindent 4 }}
    app.kubernetes.io/component: ingress
  ports:
    - {name: grpc, port: 2090, targetPort: grpc}
{{- end }}

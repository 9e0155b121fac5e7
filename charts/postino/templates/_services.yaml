{{- range $name, $service := .Values.services }}
{{- if $service.enabled }}
{{- $tier := include "postino.serviceTier" $name }}
---
apiVersion: v1
kind: Service
metadata:
  {{- include "postino.metadata" (list $ (printf "%s-%s" (include "postino.fullname" $) $name) $tier $service.labels) | nindent 2 }}
  {{- with $service.annotations }}
  annotations:
    {{- toYaml . | nindent 4 }}
  {{- end }}
spec:
  type: {{ $service.type }}
  {{- if ne $service.type "ClusterIP" }}
  externalTrafficPolicy: {{ $service.externalTrafficPolicy }}
  {{- end }}
  {{- if $.Values.network.dualStack }}
  ipFamilyPolicy: PreferDualStack
  {{- end }}
  {{- if eq $service.type "LoadBalancer" }}
  {{- with $service.loadBalancerClass }}
  loadBalancerClass: {{ . }}
  {{- end }}
  {{- with $service.loadBalancerIP }}
  loadBalancerIP: {{ . }}
  {{- end }}
  {{- with $service.loadBalancerSourceRanges }}
  loadBalancerSourceRanges:
    {{- toYaml . | nindent 4 }}
  {{- end }}
  {{- end }}
  selector:
    {{- include "postino.selector" $ | nindent 4 }}
    app.kubernetes.io/component: {{ $tier }}
  ports:
    {{- range $port, $number := $service.ports }}
    - name: {{ $port }}
      port: {{ if and (eq $name "web") (include "postino.web.proxied" $) }}80{{ else }}{{ int $number }}{{ end }}
      targetPort: {{ $port }}
      {{- if and (ne $service.type "ClusterIP") (index $service.nodePorts $port) }}
      nodePort: {{ index $service.nodePorts $port | int }}
      {{- end }}
    {{- end }}
{{- end }}
{{- end }}

{{- if include "postino.web.proxied" . }}
{{- $name := printf "%s-web" (include "postino.fullname" .) }}
{{- $ingress := .Values.services.web.ingress }}
{{- $hosts := include "postino.web.hosts" . | fromJsonArray }}
apiVersion: networking.k8s.io/v1
kind: Ingress
metadata:
  {{- include "postino.metadata" (list . $name "access") | nindent 2 }}
  {{- with $ingress.annotations }}
  annotations:
    {{- toYaml . | nindent 4 }}
  {{- end }}
spec:
  {{- with $ingress.className }}
  ingressClassName: {{ . | quote }}
  {{- end }}
  tls:
    - hosts:
        {{- toYaml $hosts | nindent 8 }}
      {{- with $ingress.tlsSecret | default (include "postino.tlsSecret" .) }}
      secretName: {{ . | quote }}
      {{- end }}
  rules:
    {{- range $hosts }}
    - host: {{ . }}
      http:
        paths:
          - {path: /, pathType: Prefix, backend: {service: {name: {{ $name }}, port: {name: web}}}}
    {{- end }}
{{- end }}

{{- if .Values.gateway.enabled }}
{{- $full := include "postino.fullname" . }}
{{- range $name, $service := .Values.services }}
{{- if and $service.enabled (not (and (eq $name "web") (include "postino.web.proxied" $))) }}
{{- $tier := include "postino.serviceTier" $name }}
{{- range $port, $number := $service.ports }}
---
apiVersion: {{ include "postino.tcpRouteVersion" $ }}
kind: TCPRoute
metadata:
  {{- include "postino.metadata" (list $ (printf "%s-%s" $full $port) $tier) | nindent 2 }}
spec:
  parentRefs:
    - name: {{ $.Values.gateway.name }}
      {{- with $.Values.gateway.namespace }}
      namespace: {{ . }}
      {{- end }}
      sectionName: {{ $port }}
  rules:
    - backendRefs:
        - {name: {{ $full }}-{{ $name }}, port: {{ int $number }}}
{{- end }}
{{- end }}
{{- end }}
{{- end }}

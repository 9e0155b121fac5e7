{{/* The listeners of ingress for clients in the cluster that are enabled: name to container port, as JSON. */}}
{{- define "postino.privatePorts" -}}
{{- $ports := dict -}}
{{- if .Values.relay.enabled }}{{- $ports = set $ports "relay" 2526 }}{{- end -}}
{{- if .Values.lmtp.enabled }}{{- $ports = set $ports "lmtp" 2024 }}{{- end -}}
{{- $ports | toJson -}}
{{- end -}}

{{/* These listeners take mail without AUTH, so the values must say from whom. */}}
{{- define "postino.guards.private" -}}
{{- range $name, $_ := include "postino.privatePorts" . | fromJson -}}
{{- $listener := index $.Values $name -}}
{{- if not $.Values.networkPolicy.enabled -}}
{{- fail (printf "\n\n%s.enabled needs networkPolicy.enabled: otherwise every pod could connect" $name) -}}
{{- end -}}
{{- if not $listener.from -}}
{{- fail (printf "\n\n%s.from is not set: the pods that may connect, as NetworkPolicy peers" $name) -}}
{{- end -}}
{{- if not $listener.networks -}}
{{- fail (printf "\n\n%s.networks is not set: the networks of those pods, usually the pod network" $name) -}}
{{- end -}}
{{- end -}}
{{- if and .Values.relay.enabled (not .Values.relay.senderDomains) -}}
{{- fail "\n\nrelay.senderDomains is not set: the domains that applications send from" -}}
{{- end -}}
{{- end -}}

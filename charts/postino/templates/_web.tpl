{{/* Not empty if the web listener is behind an Ingress, and therefore serves plain HTTP. */}}
{{- define "postino.web.proxied" -}}
{{- if and .Values.services.web.enabled .Values.services.web.ingress.enabled }}yes{{ end -}}
{{- end -}}

{{/* The names that the web listener serves for `domains`, as a JSON list. */}}
{{- define "postino.web.hosts" -}}
{{- $hosts := list -}}
{{- range $domain := ternary .Values.domains list .Values.services.web.enabled -}}
{{- range list "mta-sts" "autoconfig" "autodiscover" }}{{- $hosts = append $hosts (printf "%s.%s" . $domain) }}{{- end -}}
{{- end -}}
{{- toJson $hosts -}}
{{- end -}}

{{/* The settings of the section [web] that follow from the Services, as JSON. */}}
{{- define "postino.web.settings" -}}
{{- $settings := dict "hostname" (include "postino.host" (list . "web")) -}}
{{- range $name := list "imap" "pop3" "submission" -}}
{{- if index $.Values.services $name "enabled" -}}
{{- $settings = set $settings (printf "%s_hostname" $name) (include "postino.host" (list $ $name)) -}}
{{- end -}}
{{- end -}}
{{- if include "postino.web.proxied" . }}{{- $settings = set $settings "proxies" .Values.services.web.ingress.proxies }}{{- end -}}
{{- toJson $settings -}}
{{- end -}}

{{/* Values with which the web listener or ACME cannot work. */}}
{{- define "postino.guards.web" -}}
{{- $web := .Values.services.web -}}
{{- $proxied := include "postino.web.proxied" . -}}
{{- if and $web.ingress.enabled (not $web.enabled) -}}
{{- fail "\n\nservices.web.ingress.enabled needs services.web.enabled" -}}
{{- end -}}
{{- if and .Values.tls.acme (or $proxied (not $web.enabled)) -}}
{{- fail "\n\ntls.acme needs services.web.enabled, without services.web.ingress: the CA validates each name by TLS at the web listener. Behind an Ingress, use tls.certManager" -}}
{{- end -}}
{{- if and $web.enabled (or $proxied .Values.tls.certManager.enabled) (not .Values.domains) -}}
{{- fail "\n\nservices.web: the certificate and the Ingress need the names of your domains.\n  helm … --set 'domains={example.org}'" -}}
{{- end -}}
{{- if and $proxied (eq $web.type "LoadBalancer") -}}
{{- fail "\n\nservices.web.ingress: the Service carries plain HTTP and needs no load balancer.\n  helm … --set services.web.type=ClusterIP" -}}
{{- end -}}
{{- if and $proxied (not $web.ingress.proxies) -}}
{{- fail "\n\nservices.web.ingress.proxies is not set: the networks from which the ingress controller connects, usually the pod network" -}}
{{- end -}}
{{- end -}}

{{/* config.queue.remote.source_pools with the pool "socks" from the values `socks`, as JSON. */}}
{{- define "postino.sourcePools" -}}
{{- $pools := deepCopy (dig "queue" "remote" "source_pools" dict .Values.config) -}}
{{- $socks := .Values.socks | default dict -}}
{{- $sources := list -}}
{{- range $socks.sources -}}
{{- $source := pick . "proxy" "address" "helo" -}}
{{- if .username -}}
{{- if not $socks.existingSecret }}{{- fail "a username in socks.sources needs socks.existingSecret" }}{{- end -}}
{{- $file := printf "/etc/postino/socks/%s" (.passwordKey | default "password") -}}
{{- $source = merge $source (dict "username" .username "password_file" $file) -}}
{{- end -}}
{{- $sources = append $sources $source -}}
{{- end -}}
{{- if $sources -}}
{{- if dig "socks" "sources" list $pools }}{{- fail "socks.sources sets config.queue.remote.source_pools.socks.sources: remove one of them" }}{{- end -}}
{{- $pools = merge $pools (dict "socks" (dict "sources" $sources)) -}}
{{- end -}}
{{- toJson $pools -}}
{{- end -}}

{{/* The queue's egress rules for the proxies of all pools, as a JSON list. */}}
{{- define "postino.socks.egress" -}}
{{- $rules := list -}}
{{- range $pool := include "postino.sourcePools" . | fromJson -}}
{{- range $source := $pool.sources -}}
{{- with $source.proxy -}}
{{- $at := include "postino.address" . | fromJson -}}
{{- $rule := dict "ports" (list (dict "protocol" "TCP" "port" (int $at.port))) -}}
{{- $block := ternary list (list (dict "ipBlock" (dict "cidr" $at.cidr))) (empty $at.cidr) -}}
{{- with ($.Values.socks | default dict).to | default $block }}{{- $rule = set $rule "to" . }}{{- end -}}
{{- $rules = append $rules $rule -}}
{{- end -}}
{{- end -}}
{{- end -}}
{{- uniq $rules | toJson -}}
{{- end -}}

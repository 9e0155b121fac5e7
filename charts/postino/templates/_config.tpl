{{/*
A table as TOML, its sub-tables after its own keys: (dict "path" "queue" "table" …). Helm reads all
numbers of a values file as floats, and its own toToml writes them so ("64.0"), which no counter
of the binary takes: whole numbers are written as such here.
*/}}
{{- define "postino.toml" -}}
{{- $path := .path -}}
{{- $own := "" -}}
{{- $tables := "" -}}
{{- range $key, $value := .table -}}
{{- /* Keys may be domain patterns. */ -}}
{{- if not (regexMatch "^[A-Za-z0-9_-]+$" $key) }}{{- $key = toJson $key }}{{- end -}}
{{- if kindIs "map" $value -}}
{{- $inner := ternary $key (printf "%s.%s" $path $key) (eq $path "") -}}
{{- $tables = printf "%s%s" $tables (include "postino.toml" (dict "path" $inner "table" $value)) -}}
{{- else if and (kindIs "slice" $value) $value (kindIs "map" (first $value)) -}}
{{- $items := list -}}
{{- range $item := $value -}}
{{- $items = append $items (printf "{%s}" (include "postino.toml" (dict "path" "" "table" $item) | trim | replace "\n" ", ")) -}}
{{- end -}}
{{- $own = printf "%s%s = [%s]\n" $own $key (join ", " $items) -}}
{{- else if kindIs "float64" $value -}}
{{- $own = printf "%s%s = %s\n" $own $key (ternary (printf "%d" (int64 $value)) (toString $value) (eq $value (floor $value))) -}}
{{- else if not (kindIs "invalid" $value) -}}
{{- $own = printf "%s%s = %s\n" $own $key (toJson $value) -}}
{{- end -}}
{{- end -}}
{{- if and $own $path -}}
{{- printf "\n[%s]\n" $path -}}
{{- end -}}
{{- $own -}}
{{- $tables -}}
{{- end -}}

{{/* config.routing.dns as ADDRESS:PORT; empty if it is unset. */}}
{{- define "postino.resolver" -}}
{{- $address := regexReplaceAll `^[^[]*:.*:.*$` (dig "routing" "dns" "" .Values.config | default "") "[${0}]" -}}
{{- regexReplaceAll `^([^:]+|\[.*\])$` $address "${0}:53" -}}
{{- end -}}

{{/* The values smartHost.oauth as settings, in JSON; empty without OAuth. */}}
{{- define "postino.smartHost.oauth" -}}
{{- if or (ne (empty .tokenUrl) (empty .clientId)) (and .tokenKey .tokenUrl) -}}
{{- fail "smartHost.oauth needs either tokenUrl and clientId, or tokenKey" -}}
{{- end -}}
{{- $file := "/etc/postino/smart-host/%s" -}}
{{- $oauth := dict -}}
{{- if .tokenKey -}}
{{- $oauth = dict "token_file" (printf $file .tokenKey) -}}
{{- else if .tokenUrl -}}
{{- $oauth = dict "token_url" .tokenUrl "client_id" .clientId "client_secret_file" (printf $file (.clientSecretKey | default "client-secret")) -}}
{{- with .scope }}{{- $oauth = set $oauth "scope" . }}{{- end -}}
{{- with .refreshTokenKey }}{{- $oauth = set $oauth "refresh_token_file" (printf $file .) }}{{- end -}}
{{- end -}}
{{- toJson $oauth -}}
{{- end -}}

{{/* config.outbound with the values `smartHost` and `outboundCa`, as JSON. */}}
{{- define "postino.outbound" -}}
{{- $outbound := deepCopy (.Values.config.outbound | default dict) -}}
{{- with .Values.smartHost -}}
{{- if ne (empty .username) (empty .existingSecret) }}{{- fail "smartHost.username and smartHost.existingSecret must be set together" }}{{- end -}}
{{- if .host -}}
{{- $host := dict "host" .host "port" (int .port) -}}
{{- $oauth := include "postino.smartHost.oauth" (.oauth | default dict) | fromJson -}}
{{- if and $oauth (not .username) }}{{- fail "smartHost.oauth needs smartHost.username and smartHost.existingSecret" }}{{- end -}}
{{- if $oauth -}}
{{- $host = merge $host (dict "username" .username "oauth" $oauth) -}}
{{- else if .username -}}
{{- $host = merge $host (dict "username" .username "password_file" (printf "/etc/postino/smart-host/%s" .passwordKey)) -}}
{{- end -}}
{{- range $key, $value := dict "sign" .sign "max_recipients" .maxRecipients "spf_include" .spfInclude -}}
{{- if not (kindIs "invalid" $value) }}{{- $host = set $host $key $value }}{{- end -}}
{{- end -}}
{{- $outbound = merge $outbound (dict "smart_hosts" (dict "default" $host)) -}}
{{- end -}}
{{- end -}}
{{- if .Values.outboundCa.existingConfigMap -}}
{{- if $outbound.ca_file }}{{- fail "outboundCa.existingConfigMap sets config.outbound.ca_file: remove one of them" }}{{- end -}}
{{- $outbound = set $outbound "ca_file" (printf "/etc/postino/outbound-ca/%s" .Values.outboundCa.key) -}}
{{- end -}}
{{- $outbound | toJson -}}
{{- end -}}

{{/*
Writes the settings of a role into a dict: (list $ "ingress" DICT). They include those of the other roles, because
every process checks how they fit together.
*/}}
{{- define "postino.config" -}}
{{- $ := index . 0 -}}
{{- $role := index . 1 -}}
{{- $into := index . 2 -}}
{{- $any := ternary "[::]" "0.0.0.0" (or (eq $.Values.network.ipFamily "IPv6") $.Values.network.dualStack) -}}
{{- $full := include "postino.fullname" $ -}}
{{- $listen := dict "http" (printf "%s:2080" $any) -}}
{{- range $port, $number := include "postino.clientPorts" (list $ $role) | fromJson -}}
{{- $listen = set $listen $port (printf "%s:%d" $any (int $number)) -}}
{{- end -}}
{{- if has $role (list "ingress" "access") }}{{- $listen = set $listen "admin" "off" }}{{- end -}}
{{- $net := dict "drain" (printf "%ds" (int $.Values.drainSeconds)) -}}
{{- with $.Values.proxyProtocol.trustedNetworks }}{{- $net = set $net "proxy_protocol_from" . }}{{- end -}}
{{- $telemetry := dict "log" $.Values.telemetry.log "format" $.Values.telemetry.logFormat "sampling" $.Values.telemetry.sampling -}}
{{- if not (kindIs "invalid" $.Values.telemetry.readSampling) }}{{- $telemetry = set $telemetry "read_sampling" $.Values.telemetry.readSampling }}{{- end -}}
{{- with include "postino.otlpEndpoint" $ }}{{- $telemetry = set $telemetry "otlp_endpoint" . }}{{- end -}}
{{- range $key, $value := (index $.Values $role).telemetry -}}
{{- if not (kindIs "invalid" $value) }}{{- $_ := set $telemetry (snakecase $key) $value }}{{- end -}}
{{- end -}}
{{- $grpc := dict "insecure" $.Values.grpc.insecure -}}
{{- if not $.Values.grpc.insecure -}}
{{- $grpc = set $grpc "tls" (dict
      "certificate" "/etc/postino/grpc/tls.crt" "key" "/etc/postino/grpc/tls.key"
      "authorities" "/etc/postino/grpc/ca.crt" "trust_domain" $.Values.grpc.tls.trustDomain) -}}
{{- end -}}
{{- $own := dict
      "hostname" $.Values.hostname
      "data" "/var/lib/postino/postino-data"
      "listen" $listen
      "grpc" $grpc
      "net" $net
      "telemetry" $telemetry
      "store_client" (dict "endpoints" (include "postino.storeEndpoints" $ | fromJsonArray)) -}}
{{- if eq $role "store" -}}
{{- $own = set $own "store" (dict "shards" (int $.Values.cluster.shards) "join" (include "postino.storeEndpoints" $ | fromJsonArray)) -}}
{{- $own = merge $own (include "postino.storage.settings" $ | fromJson) -}}
{{- else if eq $role "routing" -}}
{{- with $.Values.postmaster }}{{- $own = set $own "routing" (dict "postmaster" .) }}{{- end -}}
{{- else -}}
{{- if ne $role "queue" -}}
{{- $own = set $own "tls" (ternary
      (dict "names" (include "postino.hosts" $ | fromJsonArray | rest))
      (dict "certificate" "/etc/postino/tls/tls.crt" "key" "/etc/postino/tls/tls.key")
      (or $.Values.tls.selfSigned $.Values.tls.acme)) -}}
{{- with include "postino.extraCertificates" (list $ $role) | fromJsonArray }}{{- $_ := set $own.tls "extra_certificates" . }}{{- end -}}
{{- if $.Values.tls.acme -}}
{{- $own = set $own "acme" (dict "enabled" true) -}}
{{- end -}}
{{- end -}}
{{- if and (eq $role "access") $.Values.services.web.enabled -}}
{{- if $.Values.console.enabled }}{{- $listen = set $listen "console" (printf "%s:2481" $any) }}{{- end -}}
{{- $own = set $own "web" (include "postino.web.settings" $ | fromJson) -}}
{{- $own = set $own "ingress_client" (dict "endpoints" (list (printf "http://%s-submit.%s:2090" $full (include "postino.domain" $)))) -}}
{{- end -}}
{{- end -}}
{{- /* Stores and access pods call routing for directories and single sign-on. */ -}}
{{- if ne $role "routing" -}}
{{- $own = set $own "routing_client" (dict "endpoints" (list (printf "http://%s-routing.%s:2090" $full (include "postino.domain" $)))) -}}
{{- end -}}
{{- /* The binary trusts loopback. In a pod nobody is a neighbour there: the sidecar of a mesh brings all clients from it. */ -}}
{{- $all := mergeOverwrite (dict
      "auth" (dict "plaintext" "never" "throttle" (dict "exempt" list))
      "ingress" (dict "rates" (dict "exempt" list) "authentication" (dict "exempt" list) "spam" (dict "allow_networks" list))
      "access" (dict "rates" (dict "exempt" list))) (deepCopy $.Values.config) (include "postino.rspamd.settings" $ | fromJson) -}}
{{- /*
kubectl scale starts stores that store.join lacks. The list names only this release's pods, so a copy of the values
leads to no other cluster.
*/ -}}
{{- if eq $role "store" -}}
{{- $all = mergeOverwrite (dict "store" (dict "join_unlisted" true)) $all -}}
{{- end -}}
{{- $all = set $all "public" (include "postino.public" $ | fromJson) -}}
{{- $all = set $all "outbound" (include "postino.outbound" $ | fromJson) -}}
{{- with include "postino.sourcePools" $ | fromJson }}{{- $all = mergeOverwrite $all (dict "queue" (dict "remote" (dict "source_pools" .))) }}{{- end -}}
{{- range $name, $number := ternary (include "postino.privatePorts" $ | fromJson) dict (eq $role "ingress") -}}
{{- $listen = set $listen $name (printf "%s:%d" $any (int $number)) -}}
{{- $limits := dict "networks" (index $.Values $name).networks -}}
{{- if eq $name "relay" }}{{- $limits = set $limits "sender_domains" $.Values.relay.senderDomains }}{{- end -}}
{{- if and (eq $name "relay") $.Values.relay.anySender }}{{- $limits = set $limits "any_sender" $.Values.relay.anySender }}{{- end -}}
{{- if and (eq $name "relay") (eq (toString $.Values.relay.starttls) "false") }}{{- $limits = set $limits "starttls" false }}{{- end -}}
{{- $all = mergeOverwrite $all (dict "ingress" (dict $name $limits)) -}}
{{- end -}}
{{- $budgets := include "postino.memoryBudgets" (list $ $role $all) | fromJson -}}
{{- if eq $role "store" }}{{- $budgets = merge $budgets (include "postino.volumeBudgets" $ | fromJson) }}{{- end -}}
{{- /* The operator's settings win over the budgets, except a concurrency of 0. */ -}}
{{- $own = merge $own (pick $budgets "auth") -}}
{{- $all = mergeOverwrite (omit $budgets "auth") $all -}}
{{- range $key, $value := mergeOverwrite $all $own }}{{- $_ := set $into $key $value }}{{- end -}}
{{- end -}}

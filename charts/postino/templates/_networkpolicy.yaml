{{- if .Values.networkPolicy.enabled }}
{{- $full := include "postino.fullname" . -}}
{{- $selector := include "postino.selector" . | fromYaml -}}
{{- $policy := .Values.networkPolicy -}}
{{- $grpc := list (dict "protocol" "TCP" "port" 2090) -}}
{{- /* Who talks to whom: role to the roles whose gRPC it calls. */ -}}
{{- $calls := dict
      "store" (list "store" "routing" "queue")
      "routing" (list "store")
      "queue" (list "store" "routing" "queue")
      "ingress" (list "store" "routing")
      "access" (list "store" "routing")
      "cluster-init" (list "store")
      "check" (list "store") -}}
{{- if .Values.services.web.enabled }}{{- $calls = set $calls "access" (list "store" "routing" "ingress") }}{{- end -}}
{{- if .Values.backup.enabled }}{{- $calls = set $calls "backup" (list "store") }}{{- end -}}
{{- if include "postino.archive.verifies" . }}{{- $calls = set $calls "archive-verify" (list "store") }}{{- end -}}
{{- if include "postino.provision.enabled" . }}{{- $calls = set $calls "provision" (list "store") }}{{- end -}}
{{- if include "postino.probe.enabled" . }}{{- $calls = set $calls "probe" (list "store") }}{{- end -}}
{{- /* The chart's rspamd: each client to the pods that it connects to, and their port. */ -}}
{{- $scans := dict -}}
{{- if .Values.rspamd.enabled -}}
{{- $scans = dict "ingress" (dict "to" "rspamd" "port" 11333) "rspamd" (dict "to" "valkey" "port" 6379) -}}
{{- if .Values.rspamd.training }}{{- $scans = set $scans "access" (dict "to" "rspamd" "port" 11334) }}{{- end -}}
{{- end -}}
{{- $internet := include "postino.internet" . | fromJsonArray -}}
{{- /* The name server that the settings name. */ -}}
{{- $resolver := list -}}
{{- with include "postino.resolver" . -}}
{{- $at := include "postino.address" . | fromJson -}}
{{- $resolver = list (dict "to" (list (dict "ipBlock" (dict "cidr" $at.cidr))) "ports" (list (dict "protocol" "UDP" "port" (int $at.port)) (dict "protocol" "TCP" "port" (int $at.port)))) -}}
{{- end -}}
{{- $scrapers := $policy.metricsFrom -}}
{{- if and (not $scrapers) .Values.podMonitor.enabled }}{{- $scrapers = list (dict "namespaceSelector" (dict)) }}{{- end -}}
{{- /* Those that serve nothing. */ -}}
{{- $commands := list "cluster-init" "check" "probe" "backup" "archive-verify" "provision" -}}
{{- /*
Name servers. Many are no pods to a policy, and at addresses that nobody can tell here: a cache on the node, the
cloud's (GKE, EKS Auto Mode). Those that are pods may listen elsewhere than their Service: at 5353 in OpenShift, at
8053 in Gardener. They are named at 53, too: on EKS, those whose addresses are in networkPolicy.smtp.except could not
be asked otherwise (aws/amazon-network-policy-controller-k8s#146).
*/ -}}
{{- $at := list -}}
{{- range $port := list 53 5353 8053 -}}
{{- $at = concat $at (list (dict "protocol" "UDP" "port" $port) (dict "protocol" "TCP" "port" $port)) -}}
{{- end -}}
{{- $dns := $policy.dns | default (list
      (dict "ports" (slice $at 0 2))
      (dict "ports" $at "to" (list
        (dict "namespaceSelector" (dict) "podSelector" (dict "matchLabels" (dict "k8s-app" "kube-dns")))
        (dict "namespaceSelector" (dict "matchLabels" (dict "kubernetes.io/metadata.name" "openshift-dns")))))) -}}
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  {{- include "postino.metadata" (list . (printf "%s-deny" $full) "network") | nindent 2 }}
spec:
  podSelector:
    matchLabels:
      {{- toYaml $selector | nindent 6 }}
  policyTypes: [Ingress, Egress]
{{- range $role, $targets := $calls }}
{{- $tier := index $.Values $role | default dict }}
{{- $in := list }}
{{- $out := $dns }}
{{- /* gRPC in: from those that call this role. */ -}}
{{- $callers := list }}
{{- range $caller, $called := $calls }}
{{- if has $role $called }}
{{- $callers = append $callers (dict "podSelector" (dict "matchLabels" (merge (dict "app.kubernetes.io/component" $caller) $selector))) }}
{{- end }}
{{- end }}
{{- with $callers }}{{- $in = append $in (dict "from" . "ports" $grpc) }}{{- end }}
{{- /* Clients, and the pod of helm test, which is one. */ -}}
{{- $clients := list }}
{{- $public := include "postino.clientPorts" (list $ $role) | fromJson }}
{{- if and $public.web (include "postino.web.proxied" $) }}
{{- /* The ingress controller or Gateway. Some network plugins match no pod by its address. */ -}}
{{- $proxies := list (dict "namespaceSelector" (dict)) }}
{{- range include "postino.web.proxies" $ | fromJsonArray }}{{- $proxies = append $proxies (dict "ipBlock" (dict "cidr" .)) }}{{- end }}
{{- $in = append $in (dict "from" $proxies "ports" (list (dict "protocol" "TCP" "port" (int $public.web)))) }}
{{- $public = omit $public "web" }}
{{- end }}
{{- range $number := values $public | sortAlpha }}
{{- $clients = append $clients (dict "protocol" "TCP" "port" (int $number)) }}
{{- end }}
{{- if $clients }}
{{- if $policy.clientsFrom }}
{{- $test := dict "podSelector" (dict "matchLabels" (merge (dict "app.kubernetes.io/component" "check") $selector)) }}
{{- $from := append $policy.clientsFrom $test }}
{{- if $calls.probe }}{{- $from = append $from (dict "podSelector" (dict "matchLabels" (merge (dict "app.kubernetes.io/component" "probe") $selector))) }}{{- end }}
{{- $in = append $in (dict "from" $from "ports" $clients) }}
{{- else }}
{{- $in = append $in (dict "ports" $clients) }}
{{- end }}
{{- end }}
{{- /* `postino probe` in a store pod. */ -}}
{{- range $front := list "ingress" "access" }}
{{- range $number := pick (include "postino.clientPorts" (list $ $front) | fromJson) "submission" "submissions" "imap" "imaps" }}
{{- if eq $role "store" }}{{- $out = append $out (include "postino.edge" (list $ "to" $front (int $number)) | fromYaml) }}{{- end }}
{{- if and (eq $role $front) $policy.clientsFrom }}{{- $in = append $in (include "postino.edge" (list $ "from" "store" (int $number)) | fromYaml) }}{{- end }}
{{- end }}
{{- end }}
{{- /* The relay and LMTP listeners. */ -}}
{{- range $name, $number := ternary (include "postino.privatePorts" $ | fromJson) dict (eq $role "ingress") }}
{{- $in = append $in (dict "from" (index $.Values $name).from "ports" (list (dict "protocol" "TCP" "port" (int $number)))) }}
{{- end }}
{{- /* The console. A rule without peers would admit all. */ -}}
{{- if and (eq $role "access") $.Values.console.enabled $.Values.console.from }}
{{- $in = append $in (dict "from" $.Values.console.from "ports" (list (dict "protocol" "TCP" "port" 2481))) }}
{{- end }}
{{- /* Metrics. */ -}}
{{- if not (has $role $commands) }}
{{- with $scrapers }}{{- $in = append $in (dict "from" . "ports" (list (dict "protocol" "TCP" "port" 2080))) }}{{- end }}
{{- end }}
{{- /* gRPC out. */ -}}
{{- $called := list }}
{{- range $target := $targets }}
{{- $called = append $called (dict "podSelector" (dict "matchLabels" (merge (dict "app.kubernetes.io/component" $target) $selector))) }}
{{- end }}
{{- $out = append $out (dict "to" $called "ports" $grpc) }}
{{- /* The readiness probe of a store asks the other stores. */ -}}
{{- if eq $role "store" }}
{{- $in = append $in (include "postino.edge" (list $ "from" "store" 2080) | fromYaml) }}
{{- $out = append $out (include "postino.edge" (list $ "to" "store" 2080) | fromYaml) }}
{{- end }}
{{- /* Traces. */ -}}
{{- if not (has $role $commands) }}
{{- if and $.Values.jaeger.enabled (not $.Values.telemetry.otlpEndpoint) }}
{{- $out = append $out (dict "to" (list (dict "podSelector" (dict "matchLabels" (merge (dict "app.kubernetes.io/component" "jaeger") $selector)))) "ports" (list (dict "protocol" "TCP" "port" 4317))) }}
{{- else }}
{{- range $port := include "postino.collectorPorts" (list $ $role) | fromJsonArray }}
{{- $rule := dict "ports" (list (dict "protocol" "TCP" "port" (int $port))) }}
{{- with $policy.otlpTo }}{{- $rule = set $rule "to" . }}{{- end }}
{{- $out = append $out $rule }}
{{- end }}
{{- end }}
{{- end }}
{{- if eq $role "routing" }}{{- $out = concat $out $resolver }}{{- end }}
{{- /* LDAP servers and OpenID providers. */ -}}
{{- range $server := ternary (list $.Values.identity.ldap $.Values.identity.oidc) list (eq $role "routing") }}
{{- if $server.enabled }}
{{- $ports := list }}
{{- range $port := $server.ports }}{{- $ports = append $ports (dict "protocol" "TCP" "port" (int $port)) }}{{- end }}
{{- $rule := dict "ports" $ports }}
{{- with $server.to }}{{- $rule = set $rule "to" . }}{{- end }}
{{- $out = append $out $rule }}
{{- end }}
{{- end }}
{{- $out = concat $out (include "postino.bucketOf" (list $ $role) | fromJson | include "postino.bucketEgress" | fromJsonArray) }}
{{- range ternary (include "postino.bucketOf" (list $ "archive") | fromJson | include "postino.bucketEgress" | fromJsonArray) list (eq $role "store") }}
{{- if not (has . $out) }}{{- $out = append $out . }}{{- end }}
{{- end }}
{{- with get $scans $role }}
{{- $out = append $out (include "postino.edge" (list $ "to" .to .port) | fromYaml) }}
{{- end }}
{{- /* Content filters: at their address, or, if they have a name, at their port anywhere. */ -}}
{{- $filters := list }}
{{- $url := get (dict "ingress" (dig "ingress" "rspamd" "url" "" $.Values.config) "access" (dig "access" "training" "url" "" $.Values.config)) $role }}
{{- with $url }}{{- $filters = append $filters (include "postino.urlHost" .) }}{{- end }}
{{- range $milter := ternary (dig "ingress" "milters" list $.Values.config) list (eq $role "ingress") }}
{{- if hasPrefix "inet:" $milter.address }}{{- $filters = append $filters (trimPrefix "inet:" $milter.address) }}{{- end }}
{{- end }}
{{- range $filter := $filters }}
{{- $at := include "postino.address" $filter | fromJson }}
{{- $rule := dict "ports" (list (dict "protocol" "TCP" "port" (int $at.port))) }}
{{- with $at.cidr }}{{- $rule = set $rule "to" (list (dict "ipBlock" (dict "cidr" .))) }}{{- end }}
{{- $out = append $out $rule }}
{{- end }}
{{- /* Outside servers: $numbers are ports in the Internet, and $hops each HOST:PORT that the role's settings name. */ -}}
{{- $outbound := include "postino.outbound" $ | fromJson }}
{{- $numbers := list }}
{{- $hops := list }}
{{- if and (eq $role "access") $.Values.tls.acme }}
{{- $hops = append $hops (include "postino.urlHost" (dig "acme" "directory" "" $.Values.config)) }}
{{- end }}
{{- /* Push services, the unsubscribe URLs of mailing lists, and the webhooks of applications. */ -}}
{{- if and (eq $role "access") (include "postino.web.mail" $) (dig "web" "egress" "enabled" true $.Values.config) }}
{{- $numbers = append $numbers 443 }}
{{- range dig "web" "egress" "allowed_networks" list $.Values.config }}
{{- $out = append $out (dict "to" (list (dict "ipBlock" (dict "cidr" .))) "ports" (list (dict "protocol" "TCP" "port" 443))) }}
{{- end }}
{{- range dig "web" "egress" "webhook_hosts" list $.Values.config }}{{- $hops = append $hops (include "postino.urlHost" (.url | default "")) }}{{- end }}
{{- end }}
{{- if and (eq $role "routing") (dig "mta_sts" true $outbound) }}
{{- $numbers = append $numbers (int (dig "mta_sts_port" 443 $outbound)) }}
{{- end }}
{{- $verifies := and (dig "routing" "relay_domains" list $.Values.config) (ne (dig "routing" "verify_recipients" "" $.Values.config) "off") }}
{{- if or (eq $role "queue") (and (eq $role "routing") $verifies) }}
{{- range $port := $policy.smtp.ports }}{{- $numbers = append $numbers (int $port) }}{{- end }}
{{- end }}
{{- /* `postino domain split` makes routing verify recipients at a route, without a change of the settings. */ -}}
{{- if has $role (list "queue" "routing") }}
{{- range $route := dig "routing" "routes" list $.Values.config }}{{- $hops = append $hops (regexReplaceAll "^.*=" $route "" | trim | trimPrefix "lmtp://") }}{{- end }}
{{- end }}
{{- if eq $role "queue" }}
{{- with dig "queue" "webhook" "url" "" $.Values.config }}{{- $hops = append $hops (include "postino.urlHost" .) }}{{- end }}
{{- range $host := dig "smart_hosts" dict $outbound }}
{{- $hops = append $hops (printf "[%s]:%d" (trimAll "[]" $host.host) (int ($host.port | default (ternary 465 587 (eq ($host.tls | default "") "implicit"))))) }}
{{- with dig "oauth" "token_url" "" $host }}{{- $hops = append $hops (include "postino.urlHost" .) }}{{- end }}
{{- end }}
{{- end }}
{{- range $hop := uniq $hops }}
{{- $at := include "postino.address" $hop | fromJson }}
{{- $ports := list (dict "protocol" "TCP" "port" (int $at.port)) }}
{{- if $at.cidr }}
{{- $out = append $out (dict "to" (list (dict "ipBlock" (dict "cidr" $at.cidr))) "ports" $ports) }}
{{- else }}
{{- $numbers = append $numbers (int $at.port) }}
{{- /* A Service of this cluster. Some network plugins match no pod by its address. */ -}}
{{- with regexFind (printf `\.[-a-z0-9]+\.svc(\.%s\.?)?(\]|:|$)` (regexQuoteMeta $.Values.clusterDomain)) (lower $hop) }}
{{- $namespace := dict "matchLabels" (dict "kubernetes.io/metadata.name" (index (splitList "." .) 1)) }}
{{- $out = append $out (dict "to" (list (dict "namespaceSelector" $namespace)) "ports" $ports) }}
{{- end }}
{{- end }}
{{- end }}
{{- if or $numbers (eq $role "queue") }}
{{- $ports := list }}
{{- range $port := uniq $numbers }}{{- $ports = append $ports (dict "protocol" "TCP" "port" $port) }}{{- end }}
{{- $out = append $out (dict "to" $internet "ports" $ports) }}
{{- end }}
{{- if eq $role "queue" }}{{- $out = concat $out (include "postino.socks.egress" $ | fromJsonArray) }}{{- end }}
{{- /* helm test greets every protocol, and the probe is a mail client. */ -}}
{{- if has $role (list "check" "probe") }}
{{- range $front := list "ingress" "access" }}
{{- $ports := list }}
{{- range $number := values (include "postino.clientPorts" (list $ $front) | fromJson) | sortAlpha }}{{- $ports = append $ports (dict "protocol" "TCP" "port" (int $number)) }}{{- end }}
{{- $out = append $out (dict "to" (list (dict "podSelector" (dict "matchLabels" (merge (dict "app.kubernetes.io/component" $front) $selector)))) "ports" $ports) }}
{{- end }}
{{- end }}
{{- with $tier.networkPolicy }}
{{- $in = concat $in .extraIngress }}
{{- $out = concat $out .extraEgress }}
{{- end }}
---
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  {{- include "postino.metadata" (list $ (printf "%s-%s" $full $role) "network") | nindent 2 }}
spec:
  podSelector:
    matchLabels:
      {{- toYaml (merge (dict "app.kubernetes.io/component" $role) $selector) | nindent 6 }}
  policyTypes: [Ingress, Egress]
  {{- with $in }}
  ingress:
    {{- toYaml . | nindent 4 }}
  {{- end }}
  egress:
    {{- toYaml $out | nindent 4 }}
{{- end }}
{{- range $component := ternary (list "rspamd" "valkey") list .Values.rspamd.enabled }}
{{- $in := list }}
{{- range $client, $edge := $scans }}
{{- if eq $edge.to $component }}{{- $in = append $in (include "postino.edge" (list $ "from" $client $edge.port) | fromYaml) }}{{- end }}
{{- end }}
{{- $out := list }}
{{- if eq $component "rspamd" }}
{{- $in = concat $in $.Values.rspamd.networkPolicy.extraIngress }}
{{- /* Its maps come by HTTPS, and fuzzy hashes are looked up at port 11335. */ -}}
{{- $public := dict "to" $internet "ports" (list (dict "protocol" "TCP" "port" 443) (dict "protocol" "UDP" "port" 11335) (dict "protocol" "TCP" "port" 11335)) }}
{{- $valkey := include "postino.edge" (list $ "to" $scans.rspamd.to $scans.rspamd.port) | fromYaml }}
{{- $out = concat $dns $resolver (list $valkey $public) $.Values.rspamd.networkPolicy.extraEgress }}
{{- end }}
---
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  {{- include "postino.metadata" (list $ (printf "%s-%s" $full $component) "network") | nindent 2 }}
spec:
  podSelector:
    matchLabels:
      {{- toYaml (merge (dict "app.kubernetes.io/component" $component) $selector) | nindent 6 }}
  policyTypes: [Ingress, Egress]
  ingress:
    {{- toYaml $in | nindent 4 }}
  {{- with $out }}
  egress:
    {{- toYaml . | nindent 4 }}
  {{- end }}
{{- end }}
{{- if and .Values.backup.salvageClaims .Values.backup.bucket.url }}
---
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  {{- /* It has the pod's component, so that one selector applies both. */}}
  {{- include "postino.metadata" (list . (printf "%s-salvage" $full) "salvage") | nindent 2 }}
spec:
  podSelector:
    matchLabels:
      {{- toYaml (merge (dict "app.kubernetes.io/component" "salvage") $selector) | nindent 6 }}
  policyTypes: [Egress]
  egress:
    {{- concat $dns (include "postino.bucket" (list . "backup.bucket") | fromJson | include "postino.bucketEgress" | fromJsonArray) | toYaml | nindent 4 }}
{{- end }}
{{- if .Values.jaeger.enabled }}
---
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  {{- include "postino.metadata" (list . (printf "%s-jaeger" $full) "network") | nindent 2 }}
spec:
  podSelector:
    matchLabels:
      {{- toYaml (merge (dict "app.kubernetes.io/component" "jaeger") $selector) | nindent 6 }}
  policyTypes: [Ingress, Egress]
  # The user interface is reached by kubectl port-forward, which comes from the node.
  ingress:
    - from:
        - podSelector:
            matchLabels:
              {{- toYaml $selector | nindent 14 }}
      ports:
        - {protocol: TCP, port: 4317}
  {{- with .Values.jaeger.prometheus }}
    {{- with $scrapers }}
    - from:
        {{- toYaml . | nindent 8 }}
      ports:
        - {protocol: TCP, port: 8889}
    {{- end }}
  {{- /* A policy sees the port of the pod behind a Service, which is usually 9090 whatever the URL says. */}}
  {{- $ports := list }}
  {{- range list (int (include "postino.address" (include "postino.urlHost" .) | fromJson).port) 9090 | uniq }}
  {{- $ports = append $ports (dict "protocol" "TCP" "port" .) }}
  {{- end }}
  egress:
    {{- append $dns (dict "ports" $ports) | toYaml | nindent 4 }}
  {{- end }}
{{- end }}
{{- end }}

{{- /*
HOST:PORT as JSON: its port, and its host as a CIDR, which is empty if the host is a name. Without a port it is 25,
also after an IPv6 address without brackets, as the binary reads it.
*/ -}}
{{- define "postino.address" -}}
{{- $host := . -}}
{{- $port := "25" -}}
{{- if regexMatch "^([^:]*|\\[.*\\]):[0-9]+$" . -}}
{{- $port = regexFind "[0-9]+$" . -}}
{{- $host = trimSuffix (printf ":%s" $port) . -}}
{{- end -}}
{{- $host = $host | trimPrefix "[" | trimSuffix "]" -}}
{{- $cidr := "" -}}
{{- if contains ":" $host }}{{- $cidr = printf "%s/128" $host }}{{- end -}}
{{- if regexMatch "^[0-9.]+$" $host }}{{- $cidr = printf "%s/32" $host }}{{- end -}}
{{- dict "port" $port "cidr" $cidr | toJson -}}
{{- end -}}

{{- /* The HOST:PORT of a URL. The default port is 443, or 80 for http. */ -}}
{{- define "postino.urlHost" -}}
{{- $url := urlParse . -}}
{{- ternary $url.host (printf "%s:%d" $url.host (ternary 80 443 (eq $url.scheme "http"))) (regexMatch ":[0-9]+$" $url.host) -}}
{{- end -}}

{{- /* A rule for one TCP port, "to" or "from" the pods of a component: (list $ "to" "rspamd" 11333). */ -}}
{{- define "postino.edge" -}}
{{ index . 1 }}:
  - podSelector:
      matchLabels:
        {{- include "postino.selector" (index . 0) | nindent 8 }}
        app.kubernetes.io/component: {{ index . 2 }}
ports:
  - {protocol: TCP, port: {{ index . 3 }}}
{{- end -}}

{{- /*
The ports of a tier's trace collector, as a JSON list: (list $ "queue"). The sources have the binary's order. If only the
pod knows the port, the result has both ports of OTLP.
*/ -}}
{{- define "postino.collectorPorts" -}}
{{- $urls := dict -}}
{{- range (include "postino.tier" . | fromJson).extraEnv -}}
{{- $urls = set $urls (toString .name) (ternary "$(valueFrom)" (.value | default "" | toString) (hasKey . "valueFrom")) -}}
{{- end -}}
{{- $url := coalesce (index . 0).Values.telemetry.otlpEndpoint $urls.OTEL_EXPORTER_OTLP_TRACES_ENDPOINT $urls.OTEL_EXPORTER_OTLP_ENDPOINT | default "" -}}
{{- $host := regexReplaceAll "^[a-z]+://|/.*$" $url "" -}}
{{- if not $url -}}
[]
{{- else if regexMatch ":[0-9]+$" $host -}}
[{{ regexFind "[0-9]+$" $host | atoi }}]
{{- else if hasSuffix ")" $host -}}
[4317, 4318]
{{- else -}}
[{{ ternary 80 443 (hasPrefix "http://" $url) }}]
{{- end -}}
{{- end -}}

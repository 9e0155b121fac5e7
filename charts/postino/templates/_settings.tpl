{{/*
Copies the settings at or below some dotted paths: (list FROM PATHS INTO ""). The last is the path of FROM, with its dot.
*/}}
{{- define "postino.settings.pick" -}}
{{- $paths := index . 1 -}}
{{- $into := index . 2 -}}
{{- $prefix := index . 3 -}}
{{- range $key, $value := index . 0 -}}
{{- if has (print $prefix $key) $paths -}}
{{- $_ := set $into $key $value -}}
{{- else if kindIs "map" $value -}}
{{- $inner := dict -}}
{{- include "postino.settings.pick" (list $value $paths $inner (print $prefix $key ".")) -}}
{{- with $inner }}{{- $_ := set $into $key . }}{{- end -}}
{{- end -}}
{{- end -}}
{{- end -}}

{{/*
The name of the ConfigMap with a role's settings: (list $ "ingress" SETTINGS). It
changes with what the role reads, which replaces its pods. The rest of the file changes in place. That is safe for the
image and the variables that the hook has checked it with, so those are in the name too.

The lists of stores are not in the name. A process needs them to start, and then learns the members from the cluster.
*/}}
{{- define "postino.settingsName" -}}
{{- $ := index . 0 -}}
{{- $role := index . 1 -}}
{{- $settings := index . 2 -}}
{{- $read := dict -}}
{{- include "postino.settings.pick" (list $settings (get ($.Files.Get "files/setting-readers.yaml" | fromYaml) $role | default list) $read "") -}}
{{- $_ := set $read "store_client" (omit $read.store_client "endpoints") -}}
{{- with $read.store }}{{- $_ = set $read "store" (omit . "join") }}{{- end -}}
{{- range include "postino.settings.live" $ | splitList "|" }}{{- $_ = set $read "telemetry" (omit $read.telemetry .) }}{{- end -}}
{{- $inputs := list
      (include "postino.toml" (dict "path" "" "table" $read))
      (include "postino.image" $)
      (pick $.Values.podDefaults "extraEnv" "extraEnvFrom") (pick (index $.Values $role) "extraEnv" "extraEnvFrom") -}}
{{- printf "%s-%s-%s" (include "postino.fullname" $) $role (toJson $inputs | sha256sum | trunc 10) -}}
{{- end -}}

{{/* The keys of [telemetry] that a running process takes from its file. */}}
{{- define "postino.settings.live" }}log|sampling|read_sampling{{ end -}}

{{/* Not empty if this upgrade changes one of those in a ConfigMap that the role's pods keep: (list $ "ingress"). */}}
{{- define "postino.settings.changesLive" -}}
{{- $ := index . 0 -}}
{{- $file := print (index . 1) ".toml" -}}
{{- $name := get $.SettingsNames (index . 1) -}}
{{- $lines := printf "(?m)^(%s) = .*$" (include "postino.settings.live" $) -}}
{{- with dig "data" $file "" (lookup "v1" "ConfigMap" $.Release.Namespace $name | default dict) -}}
{{- $next := dig (print "ConfigMap/" $name) "data" $file "" $.Rendered -}}
{{- if not (deepEqual (regexFindAll $lines . -1) (regexFindAll $lines $next -1)) }}yes{{ end -}}
{{- end -}}
{{- end -}}

{{/* The names of the ConfigMaps from which the release's pods have their settings, as JSON. Empty without a cluster. */}}
{{- define "postino.settings.mounted" -}}
{{- $names := list -}}
{{- $selector := include "postino.selector" . | fromYaml -}}
{{- range (lookup "v1" "Pod" .Release.Namespace "" | default dict).items -}}
{{- $labels := .metadata.labels | default dict -}}
{{- $hasEnded := has (dig "status" "phase" "" .) (list "Succeeded" "Failed") -}}
{{- if and (not $hasEnded) (deepEqual $selector (pick $labels "app.kubernetes.io/name" "app.kubernetes.io/instance")) -}}
{{- range .spec.volumes -}}
{{- if and (eq .name "config") .configMap }}{{- $names = append $names .configMap.name }}{{- end -}}
{{- end -}}
{{- end -}}
{{- end -}}
{{- uniq $names | toJson -}}
{{- end -}}

{{/*
A ConfigMap of settings: (dict "at" $ "name" NAME "data" DATA "keep" true). A kept one outlives its revision, and an
uninstall. It records the percentages among the annotations "noted" for the next install.
*/}}
{{- define "postino.settings.configMap" -}}
apiVersion: v1
kind: ConfigMap
metadata:
  {{- include "postino.metadata" (list .at .name "settings") | nindent 2 }}
  {{- if .keep }}
  annotations:
    helm.sh/resource-policy: keep
    argocd.argoproj.io/sync-options: Prune=false
    argocd.argoproj.io/compare-options: IgnoreExtraneous
    {{- range $key, $value := pick (.noted | default dict) "postino/tracking-percent" "postino/reserve-percent" }}
    {{ $key }}: {{ quote $value }}
    {{- end }}
  {{- end }}
data:
  {{- toYaml .data | nindent 2 }}
{{- end -}}

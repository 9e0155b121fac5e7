{{- /*
All objects of the chart. Each kind of thing has a file of its own, _NAME.yaml beside this one; here the
patches of the values are applied to them (_patches.tpl).
*/ -}}
{{- include "postino.defaults" . -}}
{{- include "postino.guards" . -}}
{{- $files := list "serviceaccount" "configmap" "tls" "grpc" "store" "tiers" "services" "private" "gateway" "web" "pdb"
      "networkpolicy" "cluster-init" "provision" "backup" "salvage" "archive-verify" "monitoring" "jaeger" "rspamd" "check" "probe" "check-settings" "guard" "workloads" "extra" -}}
{{- /* For later files: the objects by KIND/NAME, and by role the name of its ConfigMap. */ -}}
{{- $_ := set . "Rendered" dict -}}
{{- $_ = set . "SettingsNames" dict -}}
{{- $unused := .Values.patches -}}
{{- range $file := $files -}}
{{- $manifests := include (printf "%s/_%s.yaml" $.Template.BasePath $file) $ -}}
{{- range $manifest := regexSplit "(?m)^---$" $manifests -1 -}}
{{- $object := fromYaml $manifest -}}
{{- if $object }}
---
# _{{ $file }}.yaml
{{- $_ := set $.Rendered (printf "%s/%s" $object.kind ($object.metadata).name) $object -}}
{{- $patches := list -}}
{{- range $patch := $.Values.patches -}}
{{- if include "postino.patchMatches" (list $patch $object.kind ($object.metadata).name) -}}
{{- $patches = append $patches $patch -}}
{{- $unused = without $unused $patch -}}
{{- end -}}
{{- end }}
{{ include "postino.patched" (dict "manifest" $manifest "object" $object "patches" $patches) }}
{{- end -}}
{{- end -}}
{{- end -}}
{{- range $unused -}}
{{- /* Most upgrades have no Job. */ -}}
{{- if not (and $.Release.IsUpgrade (eq (default "" .kind) "Job")) -}}
{{- fail (printf "\n\npatches: no object matches %s\n  helm template … lists the objects" (omit . "merge" | toJson)) -}}
{{- end -}}
{{- end -}}
{{- /* Last: its remedy stops the mail, so the operator should have seen every other refusal. */ -}}
{{- include "postino.guards.rolling" . -}}

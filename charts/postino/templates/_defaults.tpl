{{/*
Adds the defaults that .Values lacks, in place. `helm upgrade --reuse-values` takes the defaults of the installed chart,
which may be older than a value. Each template that Helm renders calls this first.
*/}}
{{- define "postino.defaults" -}}
{{- $added := .Files.Get "files/added-values.yaml" | fromYaml -}}
{{- include "postino.defaults.fill" (list .Values $added.values "" $added.removable false) -}}
{{- include "postino.defaults.fractions" .Values -}}
{{- end -}}

{{/* `--set` passes a fraction as a string. This turns each into a number, in place. A test holds the list against the schema. */}}
{{- define "postino.defaults.fractions" -}}
{{- $paths := list "config.queue.jitter" "config.objective.target" -}}
{{- range list "" "store." "routing." "queue." "ingress." "access." -}}
{{- $paths = concat $paths (list (print . "telemetry.sampling") (print . "telemetry.readSampling")) -}}
{{- end -}}
{{- range $path := $paths -}}
{{- $keys := splitList "." $path -}}
{{- $section := $ -}}
{{- range initial $keys }}{{- $section = get $section . | default dict }}{{- end -}}
{{- $value := index $section (last $keys) -}}
{{- if kindIs "string" $value }}{{- $_ := set $section (last $keys) (float64 $value) }}{{- end -}}
{{- end -}}
{{- end -}}

{{/*
(list VALUES DEFAULTS "path." REMOVABLE NEW). REMOVABLE has the paths of maps such as `resources`, from which an operator
may have removed keys with null. Those get defaults only in a section that is new to these values: it lacks a non-empty
default, or the section around it does (NEW).
*/}}
{{- define "postino.defaults.fill" -}}
{{- $values := index . 0 -}}
{{- $defaults := index . 1 -}}
{{- $prefix := index . 2 -}}
{{- $removable := index . 3 -}}
{{- $new := index . 4 -}}
{{- range $key, $default := $defaults -}}
{{- if and $prefix $default (not (kindIs "map" $default)) (not (hasKey $values $key)) }}{{- $new = true }}{{- end -}}
{{- end -}}
{{- range $key, $default := $defaults -}}
{{- $path := print $prefix $key -}}
{{- if and (has $path $removable) (not $new) -}}
{{- else if not (hasKey $values $key) -}}
{{- $_ := set $values $key $default -}}
{{- else if and (kindIs "map" $default) (kindIs "map" (get $values $key)) -}}
{{- include "postino.defaults.fill" (list (get $values $key) $default (print $path ".") $removable $new) -}}
{{- end -}}
{{- end -}}
{{- end -}}

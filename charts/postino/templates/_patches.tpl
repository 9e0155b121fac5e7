{{/* Not empty if a patch applies to an object: (list PATCH KIND NAME). */}}
{{- define "postino.patchMatches" -}}
{{- $patch := index . 0 -}}
{{- $kind := index . 1 -}}
{{- $name := index . 2 -}}
{{- if and (eq (default $kind $patch.kind) $kind) (eq (default $name $patch.name) $name) }}yes{{ end -}}
{{- end -}}

{{/*
A manifest with its patches: (dict "manifest" TEXT "object" {the same, read} "patches" […]). What has none
stays as it was written.
*/}}
{{- define "postino.patched" -}}
{{- if .patches -}}
{{- $object := .object -}}
{{- range .patches -}}
{{- /* A copy: other objects get this patch, too, and the next one may change what it has brought. */ -}}
{{- include "postino.merge" (dict "into" $object "patch" (deepCopy .merge)) -}}
{{- end -}}
{{- toYaml $object -}}
{{- else -}}
{{- trim .manifest -}}
{{- end -}}
{{- end -}}

{{/*
Merges a patch into a map, in place: (dict "into" {…} "patch" {…}). null takes a key away. Of a list of
things with names, those of the same name are merged, and others added; any other list is replaced.
*/}}
{{- define "postino.merge" -}}
{{- $into := .into -}}
{{- range $key, $new := .patch -}}
{{- $old := get $into $key -}}
{{- if kindIs "invalid" $new -}}
{{- $_ := unset $into $key -}}
{{- else if and (kindIs "map" $new) (kindIs "map" $old) -}}
{{- include "postino.merge" (dict "into" $old "patch" $new) -}}
{{- else if and (kindIs "slice" $old) (include "postino.namedBy" $new) -}}
{{- $_ := set $into $key (include "postino.mergeList" (dict "old" $old "new" $new) | fromJsonArray) -}}
{{- else -}}
{{- $_ := set $into $key $new -}}
{{- end -}}
{{- end -}}
{{- end -}}

{{/* The key that tells the things in a list apart; empty if there is none. */}}
{{- define "postino.namedBy" -}}
{{- if kindIs "slice" . -}}
{{- $item := first . -}}
{{- if kindIs "map" $item -}}
{{- /* Two mounts may be of one volume. */ -}}
{{- if hasKey $item "mountPath" }}mountPath{{ else if hasKey $item "name" }}name{{ end -}}
{{- end -}}
{{- end -}}
{{- end -}}

{{/* Two lists of things with names as one, in JSON. "$patch: delete" takes a thing away. */}}
{{- define "postino.mergeList" -}}
{{- $by := include "postino.namedBy" .new -}}
{{- $merged := .old -}}
{{- range $new := .new -}}
{{- $same := list -}}
{{- range $old := $merged -}}
{{- if eq (get $old $by) (get $new $by) }}{{- $same = append $same $old }}{{- end -}}
{{- end -}}
{{- if eq (get $new "$patch") "delete" -}}
{{- range $same }}{{- $merged = without $merged . }}{{- end -}}
{{- else if $same -}}
{{- range $same }}{{- include "postino.merge" (dict "into" . "patch" $new) }}{{- end -}}
{{- else -}}
{{- $merged = append $merged $new -}}
{{- end -}}
{{- end -}}
{{- $merged | toJson -}}
{{- end -}}

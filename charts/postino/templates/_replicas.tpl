{{/*
Who sets spec.replicas. A rollback replays a stored manifest, so the manifest of an autoscaled tier should have no count.

Server-side apply (Helm 4) resets a count to 1 if its only owner omits it, and refuses to change one that an autoscaler
or kubectl owns. Neither happens to a count without an owner, so the hook in _workloads.yaml removes all owners. Scaling
does not give it a new one, so a rollback to a revision without the hook meets no conflict either.

A three-way merge (Helm 3, and Helm 4 for a release that Helm 3 installed) knows no owners. It writes any count that the
manifest has, and resets the count to 1 if only the previous manifest has one. So once a manifest has had a count, each
later one repeats the running count, and the hook corrects it after a rollback.
*/}}

{{/*
How a running workload is managed, as JSON. "applied": by server-side apply. "ours", "theirs": Helm, or another
client, owns its count.
*/}}
{{- define "postino.replicas.owners" -}}
{{- $found := dict -}}
{{- range dig "metadata" "managedFields" list . -}}
{{- $spec := dig "fieldsV1" "f:spec" dict . -}}
{{- $helm := and (eq .operation "Apply") (hasKey $spec "f:selector") -}}
{{- if $helm }}{{- $_ := set $found "applied" true }}{{- end -}}
{{- if hasKey $spec "f:replicas" }}{{- $_ := set $found (ternary "ours" "theirs" $helm) true }}{{- end -}}
{{- end -}}
{{- toJson $found -}}
{{- end -}}

{{/* Not empty if this Helm has server-side apply. */}}
{{- define "postino.replicas.canApply" -}}
{{- if not (hasPrefix "v3." .Capabilities.HelmVersion.Version) }}yes{{ end -}}
{{- end -}}

{{/* The count in a tier's manifest: (list $ "ingress"). Empty: none, which _tiers.yaml records in an annotation. */}}
{{- define "postino.replicas" -}}
{{- $ := index . 0 -}}
{{- $tier := index $.Values (index . 1) -}}
{{- if not $tier.autoscaling.enabled -}}
{{- int $tier.replicas -}}
{{- else -}}
{{- $running := lookup "apps/v1" "Deployment" $.Release.Namespace (printf "%s-%s" (include "postino.fullname" $) (index . 1)) | default dict -}}
{{- $owners := include "postino.replicas.owners" $running | fromJson -}}
{{- $resets := ne (dig "metadata" "annotations" "postino/replicas" "" $running) "autoscaled" -}}
{{- if and $owners.applied (include "postino.replicas.canApply" $) -}}
{{- $resets = and $owners.ours (not $owners.theirs) (not $.Values.workloadsHook) -}}
{{- end -}}
{{- if $resets }}{{- with dig "spec" "replicas" 0 $running }}{{ int . }}{{ end }}{{- end -}}
{{- end -}}
{{- end -}}

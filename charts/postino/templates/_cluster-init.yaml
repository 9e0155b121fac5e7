{{- /*
Rendered when there is something to do: until the release has a cluster, again while no such Job has succeeded,
and when store pods are added. It also reports a restore that comes too late. It removes no store.
Not a hook: `helm install --wait` waits for the stores, which are ready only after this.
*/ -}}
{{- $full := include "postino.fullname" . -}}
{{- $set := lookup "apps/v1" "StatefulSet" .Release.Namespace (printf "%s-store" $full) | default dict -}}
{{- $before := dig "spec" "replicas" 0 $set | int -}}
{{- $founding := include "postino.founding" . | fromJson -}}
{{- $grows := and (gt $before 0) (gt (int .Values.store.replicas) $before) -}}
{{- if and .Values.cluster.init (not .Values.archive.standby) (or $founding.new $founding.unfinished $grows .Values.cluster.restore .Values.cluster.restoreAt) }}
{{- $spec := include "postino.clusterInit" (list . $founding.new) -}}
apiVersion: batch/v1
kind: Job
metadata:
  {{- include "postino.metadata" (list . (printf "%s-cluster-init-%s" $full (include "postino.stamp" (list . $spec))) "cluster-init") | nindent 2 }}
spec:
  {{- $spec | nindent 2 }}
{{- end }}

{{- /* What the Job is: (list $ FOUND), where FOUND says whether a new cluster may be made. */ -}}
{{- define "postino.clusterInit" -}}
{{- $ := index . 0 -}}
{{- $found := index . 1 -}}
backoffLimit: 10
activeDeadlineSeconds: {{ int $.Values.cluster.initDeadlineSeconds }}
template:
  metadata:
    {{- include "postino.jobMetadata" (list $ "cluster-init") | nindent 4 }}
  spec:
    {{- $backup := ternary $.Values.cluster.restore "" $found -}}
    {{- $time := ternary $.Values.cluster.restoreAt "" $found -}}
    {{- $env := dict
          "STORES" (include "postino.storeEndpoints" $ | fromJsonArray | join " ")
          "SHARDS" ($.Values.cluster.shards | int | toString)
          "FOUND" (ternary "yes" "no" $found) -}}
    {{- if $found -}}
    {{- /* A rollback or a sync creates this Job again, so its container looks for a record each time it starts. */ -}}
    {{- $records := include "postino.founding.records" $ | fromYaml -}}
    {{- range $variable, $name := $records -}}
    {{- $env = set $env $variable (dict "configMapKeyRef" (dict "name" $name "key" "mark" "optional" true)) -}}
    {{- end -}}
    {{- $env = set $env "RECORDS" (values $records | sortAlpha | join " ") -}}
    {{- else -}}
    {{- with $.Values.cluster.restoreAt | default $.Values.cluster.restore }}{{- $env = set $env "NOT_RESTORED" . }}{{- end -}}
    {{- end -}}
    {{- with $backup }}{{- $env = set $env "RESTORE" . }}{{- end -}}
    {{- with $time }}{{- $env = set $env "RESTORE_AT" . }}{{- end -}}
    {{- if and $time $.Values.cluster.restoreUnencrypted }}{{- $env = set $env "UNENCRYPTED" "yes" }}{{- end -}}
    {{- if and $backup $.Values.cluster.restoreSkipDamaged }}{{- $env = set $env "SKIP_DAMAGED" "yes" }}{{- end -}}
    {{- include "postino.command" (dict
          "at" $ "name" "cluster-init" "restart" "OnFailure" "env" $env "backups" (ne $backup "") "archive" (ne $time "")
          "resources" (ternary $.Values.backup.resources dict (ne (print $backup $time) ""))) | nindent 4 }}
{{- end -}}

{{- /*
Rendered when there is something to do: at the first install, again while no such Job has succeeded,
and when store pods are added. A smaller number of stores never gets here: the guards refuse it.
Not a hook: `helm install --wait` waits for the stores, which are ready only after this.
*/ -}}
{{- $full := include "postino.fullname" . -}}
{{- $set := lookup "apps/v1" "StatefulSet" .Release.Namespace (printf "%s-store" $full) | default dict -}}
{{- $before := dig "spec" "replicas" 0 $set | int -}}
{{- $unfinished := include "postino.unfinished" . -}}
{{- $grows := and (gt $before 0) (gt (int .Values.store.replicas) $before) -}}
{{- if and .Values.cluster.init (not .Values.archive.standby) (or .Release.IsInstall $unfinished $grows) }}
{{- $spec := include "postino.clusterInit" (list . (or .Release.IsInstall (eq $unfinished "yes"))) -}}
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
    {{- with $backup }}{{- $env = set $env "RESTORE" . }}{{- end -}}
    {{- with $time }}{{- $env = set $env "RESTORE_AT" . }}{{- end -}}
    {{- if and $backup $.Values.cluster.restoreSkipDamaged }}{{- $env = set $env "SKIP_DAMAGED" "yes" }}{{- end -}}
    {{- include "postino.command" (dict
          "at" $ "name" "cluster-init" "restart" "OnFailure" "env" $env "backups" (ne $backup "") "archive" (ne $time "")
          "resources" (ternary $.Values.backup.resources dict (ne (print $backup $time) ""))) | nindent 4 }}
{{- end -}}

{{- /*
Whether the last Job has left something to do; Helm removes it with the next upgrade. "yes": there is no cluster yet.
"no": there is one, which may lack stores: the Job was only to add some, or a store is ready, as none is without one.
*/ -}}
{{- define "postino.unfinished" -}}
{{- $set := lookup "apps/v1" "StatefulSet" .Release.Namespace (printf "%s-store" (include "postino.fullname" .)) | default dict -}}
{{- $ready := gt (dig "status" "readyReplicas" 0 $set | int) 0 -}}
{{- $left := "" -}}
{{- $done := false -}}
{{- range $job := (lookup "batch/v1" "Job" .Release.Namespace "" | default dict).items -}}
{{- if and (hasPrefix (printf "%s-cluster-init-" (include "postino.fullname" $)) $job.metadata.name) (eq (dig "metadata" "labels" "app.kubernetes.io/instance" "" $job) $.Release.Name) -}}
{{- $founds := has (dict "name" "FOUND" "value" "yes") (first $job.spec.template.spec.containers).env -}}
{{- $left = ternary "yes" "no" (and $founds (not $ready)) -}}
{{- if gt (dig "status" "succeeded" 0 $job | int) 0 }}{{- $done = true }}{{- end -}}
{{- end -}}
{{- end -}}
{{- if not $done }}{{ $left }}{{ end -}}
{{- end -}}

{{/* The stores' archive.url; empty without an archive. */}}
{{- define "postino.archive.url" -}}
{{- ternary (trimAll "/" .Values.archive.url) "/archive" (empty .Values.archive.existingClaim) -}}
{{- end -}}

{{/* The paths of the archive's own keys in a pod, as a JSON list with the current key first. */}}
{{- define "postino.archive.keyFiles" -}}
{{- $files := list -}}
{{- with .Values.archive.encryption -}}
{{- range ternary list (prepend .previousKeys .key) (empty .existingSecret) -}}
{{- $files = append $files (printf "/etc/postino/archive-key/%s" .) -}}
{{- end -}}
{{- end -}}
{{- toJson $files -}}
{{- end -}}

{{/* The store's section [archive], as JSON. Empty without an archive. */}}
{{- define "postino.archive.settings" -}}
{{- $section := dict -}}
{{- with include "postino.archive.url" . -}}
{{- $section = dict "url" . "keep_for" $.Values.archive.keepFor -}}
{{- if $.Values.archive.standby }}{{- $section = set $section "standby" true }}{{- end -}}
{{- end -}}
{{- with include "postino.bucket" (list . "archive") | fromJson -}}
{{- range $name, $value := dict "endpoint" .endpoint "region" .region "virtual_hosted" .virtualHosted "kms_key_id" .kmsKeyId -}}
{{- if $value }}{{- $section = set $section $name $value }}{{- end -}}
{{- end -}}
{{- if .existingSecret -}}
{{- $section = set $section "access_key_id_file" "/etc/postino/archive/access-key-id" -}}
{{- $section = set $section "secret_access_key_file" "/etc/postino/archive/secret-access-key" -}}
{{- end -}}
{{- if .ca.existingConfigMap }}{{- $section = set $section "ca_file" "/etc/postino/archive/ca.crt" }}{{- end -}}
{{- end -}}
{{- with include "postino.archive.keyFiles" . | fromJsonArray -}}
{{- $section = merge $section (dict "key_file" (first .) "previous_key_files" (rest .)) -}}
{{- end -}}
{{- toJson $section -}}
{{- end -}}

{{/* The volumes with the archive's keys and bucket files, as a JSON list. Each is mounted at /etc/postino/NAME. */}}
{{- define "postino.archive.volumes" -}}
{{- $volumes := list -}}
{{- with include "postino.archive.keyFiles" . | fromJsonArray -}}
{{- $items := list -}}
{{- range . }}{{- $items = append $items (dict "key" (base .) "path" (base .)) }}{{- end -}}
{{- $secret := dict "secretName" $.Values.archive.encryption.existingSecret "items" $items "defaultMode" 0440 -}}
{{- $volumes = append $volumes (dict "name" "archive-key" "secret" $secret) -}}
{{- end -}}
{{- with include "postino.bucketFiles" (list (include "postino.bucket" (list . "archive") | fromJson) true) | fromJsonArray -}}
{{- $volumes = append $volumes (dict "name" "archive" "projected" (dict "sources" . "defaultMode" 0440)) -}}
{{- end -}}
{{- toJson $volumes -}}
{{- end -}}

{{/* The variables with which a Job finds the archive and its keys, as a JSON list. */}}
{{- define "postino.archive.env" -}}
{{- $env := list (dict "name" "ARCHIVE" "value" (include "postino.archive.url" .)) -}}
{{- with include "postino.bucket" (list . "archive") | fromJson -}}
{{- $env = concat $env (include "postino.bucketEnv" (list . "archive" dict) | fromJsonArray) -}}
{{- end -}}
{{- with include "postino.archive.keyFiles" . | fromJsonArray | default (include "postino.keyFiles" . | fromJsonArray) -}}
{{- $env = append $env (dict "name" "KEY_FILES" "value" (join " " .)) -}}
{{- end -}}
{{- toJson $env -}}
{{- end -}}

{{/* Refuses values of the archive that contradict each other or the other values. */}}
{{- define "postino.guards.archive" -}}
{{- $archive := .Values.archive -}}
{{- $bucket := include "postino.bucket" (list . "archive") | fromJson -}}
{{- $account := dig "serviceAccount" "name" "" $bucket -}}
{{- $own := include "postino.bucket" (list . "objectStorage") | fromJson | dig "serviceAccount" "name" "" -}}
{{- $keys := $archive.encryption -}}
{{- if and $archive.url $archive.existingClaim -}}
{{- fail "\n\narchive.url and archive.existingClaim: set only one of them" -}}
{{- else if and (not (include "postino.archive.url" .)) (or $archive.standby $keys.existingSecret .Values.cluster.restoreAt) -}}
{{- fail "\n\narchive.standby, archive.encryption and cluster.restoreAt need the archive:\n  helm … --set archive.url=s3://BUCKET/PREFIX\n  helm … --set archive.existingClaim=NAME" -}}
{{- else if and $archive.verify.enabled (not (include "postino.archive.url" .)) -}}
{{- fail "\n\narchive.verify.enabled needs archive.url or archive.existingClaim" -}}
{{- else if gt (len (compact (list $archive.standby .Values.cluster.restore .Values.cluster.restoreAt))) 1 -}}
{{- fail "\n\narchive.standby, cluster.restore and cluster.restoreAt: set only one of them" -}}
{{- else if and $account $own (ne $account $own) -}}
{{- fail (printf "\n\nThe store pods have one ServiceAccount for both buckets:\n  helm … --set archive.serviceAccount.name=%s" $own) -}}
{{- else if and $keys.previousKeys (not $keys.existingSecret) -}}
{{- fail "\n\narchive.encryption.previousKeys needs archive.encryption.existingSecret" -}}
{{- else if has $keys.key $keys.previousKeys -}}
{{- fail (printf "\n\narchive.encryption.key %q is also in archive.encryption.previousKeys. Add the new key to the Secret under a new name" $keys.key) -}}
{{- end -}}
{{- end -}}
